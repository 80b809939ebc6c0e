# Masks the values that vary from run to run, so that guide.sh can compare a page with real output (sed -E).
# A plain number is masked only where the words beside it show what it is. Counts, ports, addresses and settings, such as
# "bake 2m", must stay as they are.

# Dates and times.
s/[0-9]{4}-[0-9]{2}-[0-9]{2}/<date>/g
s/(<date>[T _]|^| )[0-9]{2}:[0-9]{2}:[0-9]{2}(\.[0-9]+)?/\1<time>/g
s/<time> [+-][0-9]{4}/<time> <zone>/g

# Measured durations and sizes.
s/\b[0-9][0-9.]* ?(ms|s|m|min) (ago|more)\b/<duration> \2/g
s/\b(heard=|took |in )[0-9][0-9.]* ?(ms|s)\b/\1<duration>/g
s/\b[0-9][0-9.]* [KMGT]iB\b/<size>/g
s/^(history_)?bytes: [0-9]+$/\1bytes: <size>/
s/^(quota|disk): [0-9]+ of [0-9]+ bytes/\1: <size> of <size> bytes/

# Hashes, generated ids and pids.
s/\b[0-9a-f]{64}\b/<hash>/g
s/^[0-9a-f]{32}$/<key>/
s/\b([0-9a-f]{16}|[0-9a-f]{12})\b/<id>/g
s/"(cluster_id|member_id)":"[0-9]+"/"\1":"<id>"/g
s/\b(pid:?|process) [0-9]+/\1 <pid>/g

# Revisions, and positions in the log.
s/\b(revisions?) [0-9]+ to [0-9]+/\1 <n> to <n>/g
s/(\b|_)(revision|term|index)(:? |":"?)[0-9]+/\1\2\3<n>/g
s/Z_r[0-9]+/Z_r<n>/g
s/(concordfs (undo|wait|restore)) [0-9]+/\1 <n>/g
s/(--session) [0-9]+\.\.[0-9]+ [0-9]+/\1 <n>..<n> <n>/g

# nginx's log.
s|[0-9]{4}/[0-9]{2}/[0-9]{2} <time> (\[[a-z]+\]) [0-9]+#[0-9]+|<date> <time> \1 <pid>|

# Hosts that the cluster chooses, or lists in the order of their ids.
s/web[0-9](: --probe failed)/<host>\1/
s/missing: c, (heard <duration> ago); b,/missing: b, \1; c,/
s/^member: [abc] 10\.0\.0\.[123]:2380( \(this one\))?$/member: <member>/
s/ (leader|voter ) +serves / <voter> serves /

# Reports of progress, whose number depends on the speed.
/^scrubbing: /d
/^concordfs import: keys (copied|verified): /d
