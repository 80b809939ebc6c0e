#include "proto/job.h"

bool job_has_same_user(const struct note *left, const struct note *right)
{
    const struct author *a = &left->author, *b = &right->author;
    bool is_same = a->has_login_uid && b->has_login_uid
                       ? a->login_uid == b->login_uid
                       : a->has_uid == b->has_uid && a->uid == b->uid;
    return is_same && bytes_equal(left->host, right->host) &&
           bytes_equal(left->api_user, right->api_user) &&
           left->publisher_id == right->publisher_id;
}

bool job_has_same_session(const struct note *left, const struct note *right)
{
    return left->author.session && left->author.session == right->author.session &&
           job_has_same_user(left, right);
}

bool job_continues(const struct note *earlier, const struct note *later, kv_time pause_ns)
{
    bool are_saves = !earlier->action && !later->action;
    return are_saves && job_has_same_session(earlier, later) && pause_ns <= JOB_PAUSE_NS;
}
