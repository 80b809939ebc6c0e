# Tests of concordfs import.
