# Tests of limits, HTTP and TLS of the client port.
