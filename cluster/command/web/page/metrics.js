// Reads the member's metrics, and keeps its latencies for as long as the page is open.

export const SAMPLED_MS = 5 * 60000;

/** @type {Sample[]} */
export const samples = [];

/** @type {Status | null} */
let previous = null;

/**
 * @param {Status} status
 * @param {string} series a name with its labels
 * @returns {number} NaN if it is missing
 */
export function metric(status, series) {
  const at = status.metrics.indexOf(`\n${series} `);
  return at < 0 ? NaN : parseFloat(status.metrics.substr(at + series.length + 2, 40));
}

/**
 * @param {Status} before
 * @param {Status} after
 * @param {string} histogram
 */
function meanMs(before, after, histogram, labels = "") {
  const [sum, count] = ["sum", "count"].map(part => `${histogram}_${part}${labels}`)
    .map(series => metric(after, series) - metric(before, series));
  return count > 0 && sum >= 0 ? sum / count * 1000 : null;
}

/** @param {Status} status */
export function sample(status) {
  const time = Date.now();
  if (previous)
    samples.push({
      time,
      save: meanMs(previous, status, "concordfs_mount_request_duration_seconds", "{operation=\"flush\"}"),
      flush: meanMs(previous, status, "etcd_disk_wal_fsync_duration_seconds"),
    });
  previous = status;
  while (samples.length && samples[0].time < time - SAMPLED_MS)
    samples.shift();
}
