#include "proto/auth.h"

static const struct {
    enum err_code code;
    enum grpc_status status;
    const char *text;
} refusals[] = {{ERR_OK, GRPC_OK, ""},
#define AUTH_REFUSAL_ROW(name, code, status, text) {ERR_##code, GRPC_##status, text},
                AUTH_REFUSALS(AUTH_REFUSAL_ROW)
#undef AUTH_REFUSAL_ROW
};

enum err_code auth_refuse(enum auth_refusal refusal, struct err *err)
{
    if (refusal == AUTH_FINE || refusal >= AUTH_REFUSAL_END)
        return ERR_OK;
    return err_set_cause(err, refusals[refusal].code, (enum err_cause)(ERR_CAUSE_AUTH + refusal),
                         "%s", refusals[refusal].text);
}

enum auth_refusal auth_refusal_of(const struct err *err)
{
    int refusal = (int)err->cause - ERR_CAUSE_AUTH;
    return refusal > AUTH_FINE && refusal < AUTH_REFUSAL_END ? (enum auth_refusal)refusal
                                                             : AUTH_FINE;
}

enum grpc_status auth_refusal_status(enum auth_refusal refusal)
{
    return refusals[refusal].status;
}
