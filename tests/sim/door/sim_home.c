#include "tests/sim/door/sim_home.h"

/* The wrapped home and its store use copies of their tables of operations, in which some entries
 * are replaced. These copies are part of sim_home, so their address leads back to it. */
static struct sim_home *sim_of(const struct home *home)
{
    return container_of(home->ops, struct sim_home, ops);
}

/* Returns true if a fault of this kind is due, and counts it as injected. */
static bool fails(struct sim_home *sim, enum sim_home_fault fault)
{
    if (!sim->due[fault])
        return false;
    sim->due[fault]--;
    sim->met[fault]++;
    return true;
}

static enum err_code get(struct backend *backend, const struct backend_snapshot *snapshot,
                         struct bytes key, struct buf *ret, struct err *err)
{
    struct sim_home *sim = container_of(backend->ops, struct sim_home, backend_ops);
    if (sim->is_applying && fails(sim, SIM_HOME_BAD_TABLE))
        return err_set(err, ERR_CORRUPT, "a block of a table cannot be read");
    enum err_code code = sim->real_backend->get(backend, snapshot, key, ret, err);
    if (!code && ret->size && sim->is_serving && fails(sim, SIM_HOME_GARBLED))
        ret->data[ret->size - 1] ^= 1;
    return code;
}

static enum err_code open_store(struct home *home, bool create, struct backend **ret,
                                struct err *err)
{
    struct sim_home *sim = sim_of(home);
    enum err_code code = sim->real->open(home, create, ret, err);
    if (code)
        return code;
    sim->real_backend = (*ret)->ops;
    sim->backend_ops = *sim->real_backend;
    sim->backend_ops.get = get;
    (*ret)->ops = &sim->backend_ops;
    return ERR_OK;
}

static enum err_code copy_open(struct home *home, struct backend *backend, struct home_copy **ret,
                               struct err *err)
{
    if (fails(sim_of(home), SIM_HOME_NO_LINKS))
        return err_set(err, ERR_IO, "a table cannot be linked");
    return sim_of(home)->real->copy_open(home, backend, ret, err);
}

static enum err_code incoming_write(struct home *home, size_t file, uint64_t offset,
                                    struct bytes from, struct home_position *ret, struct err *err)
{
    if (fails(sim_of(home), SIM_HOME_LOST_WRITE))
        return err_set(err, ERR_IO, "a table cannot be written");
    return sim_of(home)->real->incoming_write(home, file, offset, from, ret, err);
}

static enum err_code incoming_finish(struct home *home, struct err *err)
{
    if (fails(sim_of(home), SIM_HOME_NO_SNAPPY))
        return err_set(err, ERR_CORRUPT, "a compressed block cannot be read");
    return sim_of(home)->real->incoming_finish(home, err);
}

void sim_home_wrap(struct sim_home *sim, struct home *home)
{
    sim->real = home->ops;
    sim->ops = *home->ops;
    sim->ops.open = open_store;
    sim->ops.copy_open = copy_open;
    sim->ops.incoming_write = incoming_write;
    sim->ops.incoming_finish = incoming_finish;
    home->ops = &sim->ops;
}
