#!/usr/bin/env python3
"""Clients of tests/script/restart, on the JSON gateway.

    restart_client.py ADDRESS PATH BODY [PID..]

Sends the request as soon as the port accepts it, and prints the first line of the response. Kills
the processes in the moment that it arrives.
"""
import http.client
import os
import signal
import sys

from harness.waiting import Wait


def first_response(address: str, path: str, body: str) -> str:
    for _ in Wait(30, 0.001).tries():
        connection = http.client.HTTPConnection(address, timeout=30)
        try:
            connection.request("POST", "/v3/" + path, body)
            response = connection.getresponse()
            if response.status != http.client.SERVICE_UNAVAILABLE:
                return response.readline().decode()
        except ConnectionError:
            pass
        connection.close()
    sys.exit("no response")


line = first_response(*sys.argv[1:4])
for pid in sys.argv[4:]:
    os.kill(int(pid), signal.SIGKILL)
print(line)
