/* etcd takes its options from ETCD_* variables, and a member does not. With the environment file of
 * an etcd, it would silently run with another data folder, alone, or without TLS.
 */
#ifndef CLUSTER_ETCD_VARIABLES_H
#define CLUSTER_ETCD_VARIABLES_H

/* Prints a warning of command on standard error for each such variable, with the option to use
 * instead. Never prints a value, which may be a secret. */
void etcd_variables_warn(const char *command);

#endif
