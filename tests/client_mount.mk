# Tests of client mounts.
CLIENT_MOUNT_TESTS = tests/mount/92-client-invitation.sh \
	tests/mount/91-client.sh tests/mount/92-client-faults.sh tests/mount/93-local-reads.sh \
	tests/mount/51-events.sh tests/mount/51-missed-events.sh \
	tests/mount/94-requests.sh tests/mount/92-client-check.sh tests/mount/92-client-jumps.sh \
	tests/mount/92-client-finished.sh tests/mount/92-client-times.sh tests/mount/92-client-seconds.sh \
	tests/mount/92-client-etcd-check.sh tests/mount/92-client-scrub.sh tests/mount/78-unused-bytes.sh \
	tests/mount/35-sent-bytes.sh tests/mount/92-client-clock.sh
dist_check_SCRIPTS += $(CLIENT_MOUNT_TESTS)
TESTS += $(CLIENT_MOUNT_TESTS)
EXTRA_DIST += tests/mount/client.sh tests/mount/folder_events.py tests/mount/order.py tests/mount/requests.py \
	tests/mount/events.py \
	tests/mount/calls.py tests/mount/sent.py

FUZZ += tests/fuzz/fuzz_client
tests_fuzz_fuzz_client_SOURCES = tests/fuzz/fuzz_client.c $(FUZZ_MAIN)
tests_fuzz_fuzz_client_LDADD = libfs.a libproto.a libbase.a
tests_fuzz_fuzz_client_LDFLAGS = $(FUZZ_LINK_FLAGS)
