# api/auth: passwords and tokens
libcluster_a_SOURCES += \
	cluster/api/auth/access.c cluster/api/auth/access.h \
	cluster/api/auth/claims_jansson.c cluster/api/auth/claims.h \
	cluster/api/auth/jwt.c cluster/api/auth/jwt.h \
	cluster/api/auth/key_file.c cluster/api/auth/key_file.h \
	cluster/api/auth/password.c cluster/api/auth/password.h \
	cluster/api/auth/tokens.c cluster/api/auth/tokens.h
