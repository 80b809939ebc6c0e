# Masks what varies only in kubernetes.md. It follows tests/script/guide-values.sed.
s/^saved nightly-[0-9TZ]+-[0-9]+/saved nightly-<time>-<n>/
s/^failed: app-[a-z0-9-]+(, app-[a-z0-9-]+)?:/failed: <pods>:/
s/ ci@concordfs-[0-9] / ci@<member> /

# The cluster forgets the pod of the Job after ten minutes.
s/[;,] 1 offline and ignored$//

# "publish --rollback" stops at the first failure, however far the other hosts are.
s/applied on [01] of 3 hosts; [12] failed(, [12] late)?$/<first failure>/
/^late: /d

# A host tries its addresses in a random order. The page says that one outside may log an internal name first.
/^concordfs: cannot connect to "concordfs-[0-9]\.concordfs\.default\.svc:2382": the name does not resolve/d

# "kubectl exec" carries two streams, so this line of standard error can overtake the output. It is moved to the end.
/^note: if this is not the first restore/ { $! { h; d } }
$G
