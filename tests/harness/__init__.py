"""What the Python tests share. tests/README.md tells how a script finds it."""
