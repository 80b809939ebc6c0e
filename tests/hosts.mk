# Tests of enrolment, trust and the connections of hosts.
