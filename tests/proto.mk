# Tests of proto.
UNIT += tests/unit/proto/test_base
tests_unit_proto_test_base_LDADD = libbase.a $(CMOCKA_LIBS)

UNIT += tests/unit/proto/test_base64
tests_unit_proto_test_base64_LDADD = libbase.a $(CMOCKA_LIBS)

UNIT += tests/unit/proto/test_erasure
tests_unit_proto_test_erasure_LDADD = libproto.a libbase.a $(PROTOBUF_C_LIBS) $(CMOCKA_LIBS)

UNIT += tests/unit/proto/test_crash
tests_unit_proto_test_crash_LDADD = libbase.a $(CMOCKA_LIBS)

UNIT += tests/unit/proto/test_log
tests_unit_proto_test_log_LDADD = libbase.a $(CMOCKA_LIBS)

UNIT += tests/unit/proto/test_mount_table
tests_unit_proto_test_mount_table_LDADD = libbase.a $(CMOCKA_LIBS)

UNIT += tests/unit/proto/test_watcher
tests_unit_proto_test_watcher_LDADD = libbase.a $(CMOCKA_LIBS)
UNIT += tests/unit/proto/test_proc
tests_unit_proto_test_proc_LDADD = libbase.a $(CMOCKA_LIBS)

UNIT += tests/unit/proto/test_json_text
tests_unit_proto_test_json_text_LDADD = libproto.a libbase.a $(JANSSON_LIBS) $(CMOCKA_LIBS)

UNIT += tests/unit/proto/test_status
tests_unit_proto_test_status_LDADD = libproto.a libbase.a $(CMOCKA_LIBS)

UNIT += tests/unit/proto/test_kv
tests_unit_proto_test_kv_LDADD = libproto.a libbase.a $(CMOCKA_LIBS)

UNIT += tests/unit/proto/test_kv_pb
tests_unit_proto_test_kv_pb_LDADD = libproto.a libbase.a $(CMOCKA_LIBS) $(PROTOBUF_C_LIBS)

UNIT += tests/unit/proto/test_sync_rules
tests_unit_proto_test_sync_rules_LDADD = libproto.a libbase.a $(CMOCKA_LIBS)
UNIT += tests/unit/proto/test_undone_keys
tests_unit_proto_test_undone_keys_LDADD = libproto.a libbase.a $(CMOCKA_LIBS)

UNIT += tests/unit/proto/test_meta
tests_unit_proto_test_meta_LDADD = libproto.a libbase.a $(CMOCKA_LIBS) $(PROTOBUF_C_LIBS)

UNIT += tests/unit/proto/test_temp_name
tests_unit_proto_test_temp_name_LDADD = libproto.a libbase.a $(CMOCKA_LIBS)

UNIT += tests/unit/proto/test_layout
tests_unit_proto_test_layout_LDADD = libproto.a libbase.a $(CMOCKA_LIBS)
