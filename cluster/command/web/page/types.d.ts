// The responses of cluster/command/web/api.h, and what the modules share. Times are in ms.

/** Bytes, percent-encoded except for "/". The key of a folder ends with "/". */
type Key = string;

/** The parameters of an address or a request, encoded as keys are. */
type Params = {[name: string]: Key | undefined};

type Content = Node | string | number | false | null | undefined | Content[];

interface Context {
  params: Params;
  status: Status;
  /** Files whose content the user has asked for, since the address changed. */
  revealed: Key[];
  signal: AbortSignal;
}

interface View {
  title: string;
  /** It is loaded at each poll, and not only when the revision changes. */
  isLive?: boolean;
  controls(params: Params): Content;
  content(context: Context): Promise<Content>;
}

interface Member {
  name: string;
  /** Its name for a shell, after a space. */
  word: string;
  address: string;
  isVoter: boolean;
  isLeader: boolean;
  isSelf: boolean;
  hasJoined: boolean;
  isLowOnDisk: boolean;
  isMissing: boolean;
  /** The last log index that it is known to have. */
  match: number | null;
  heardMs: number | null;
}

interface Pause {
  folder: Key;
  author: string;
  since: number | null;
  reason: string;
}

interface Status {
  /** Those of "concordfs status"; a name may be repeated. */
  fields: [string, string | number | boolean | null][];
  members: Member[];
  /** Those of "concordfs status", without hosts, rollouts and pauses. Urgent ones are first. */
  problems: Problem[];
  pauses: Pause[];
  /** The data folder for a shell, after a space. */
  dataWord: string;
  metrics: string;
}

interface Activity {
  first: number;
  /** null: before the history. */
  counts: (number | null)[];
}

interface Host {
  /** Empty for the mount of a member. */
  id: string;
  name: string;
  group: string;
  prefix: Key;
  state: string;
  /** What a late or held host has last reported as wrong, or empty. */
  problem: string;
  /** Why it has its state, or empty. */
  reason: string;
  warnings: string[];
  revision: number | null;
  /** The revision that it should have. */
  wanted: number | null;
  lagSeconds: number | null;
  version: string;
  isConnected: boolean;
  seen: number | null;
}

interface Remedy {
  purpose: string;
  command: string;
}

interface Result {
  time: number | null;
  /** Hosts were sent the difference between these two revisions. */
  base: number;
  target: number;
  /** It has failed, or was aborted. */
  hasFailed: boolean;
  isWithdrawn: boolean;
  aborted?: boolean;
  /** Who has ended it, as Entry.author, and why. */
  by?: string;
  reason?: string;
  text: string;
}

interface Rollout {
  folder: Key;
  /** The number of lost hosts. */
  lost: number;
  /** Why changes wait or have failed. A problem needs an operator. */
  notes: {code: string, reason: string, isProblem: boolean, isUrgent: boolean, remedies: Remedy[]}[];
  /** Those at, above or below the folder. */
  pauses: Pause[];
  /** What people have done to it or to such folders, newest first. */
  actions: {time: number, folder: Key, text: string}[];
  state: string;
  /** An attempt is being undone, and has no result yet. Its state may also be "going_back". */
  isUndoing: boolean;
  /** With isUndoing: an operator has asked for that. */
  isAborted: boolean;
  /** Empty if it has ended. */
  policy: string;
  /** Whole lines. */
  progress: string;
  /** Newest first. */
  results: Result[];
}

interface Hosts {
  hosts: Host[];
  rollouts: Rollout[];
  /** Text on the members that did not respond, or empty. */
  silent: string;
}

interface Change {
  kind: string;
  key: Key;
  /** The old name of a rename. */
  from: Key;
  text: string;
  /** The content of the version that it has made or deleted. */
  isErased: boolean;
  /** A pin that still shows that erased version. */
  pin?: string;
}

interface Entry {
  revision: number;
  time: number;
  author: string;
  action: string;
  message: string;
  /** The first of count. */
  changes: Change[];
  count: number;
  /** There are more than count. */
  isCut: boolean;
  /** The revision with which a failed or aborted rollout has undone all of it. */
  undoneBy: number | null;
}

/** The net changes of one process. revision and time are those of its last revision. */
interface Command extends Entry {
  summary: string;
  first: number;
  revisionCount: number;
  /** The path of the filter, with the name that it had then. */
  path: Key;
  /** The process went on without a pause, so it has further entries. */
  isPartial: boolean;
  /** The command that reverts it. */
  undo: string | null;
  /** Only if erased content prevents its undo: the file or folder that has all its changes. */
  erasedIn?: Key;
}

/** What any response can say about its parameters. */
interface Remarks {
  /** The history has never had the path. */
  isUnknown?: boolean;
  warning?: string;
}

interface Deleted extends Remarks {
  /** at: the last revision that has all of it. isEarlier: the name has had a later version. */
  deleted: {key: Key; at: number; isErased: boolean; isEarlier: boolean; pin?: string; entry: Entry}[];
  unlisted?: number;
  next?: {revision: number; path: Key};
}

interface Log<Item> extends Remarks {
  entries: Item[];
  next?: {revision: number; path: Key};
  floor?: {revision: number; time: number | null};
  /** The path had something else until this revision. */
  omitted?: number;
}

interface Restore {
  text: string;
  path: Key;
  isDryRun: boolean;
  /** The path did not exist then. */
  deletes: boolean;
}

interface FileDiff extends Change {
  /** As pin, for the version before the change. */
  earlierPin?: string;
  /** null: it is not world-readable. */
  patch: string | null;
  /** Of a deleted file: the revision of the old side, unless that is a pin. */
  before?: number;
  isCut: boolean;
  commands: Restore[];
}

interface Diff extends Remarks {
  files: FileDiff[];
  entry?: Entry;
  command?: Command;
  from?: number;
  to?: number;
  commands?: Restore[];
  next?: Key;
}

interface Attributes {
  key: Key;
  type: string;
  size: number;
  mode: string;
  owner: string;
  time: number | null;
  isErased: boolean;
  pin?: string;
}

interface Pin {
  name: Key;
  path: Key;
  time: number | null;
}

interface Files {
  path: Key;
  revision: number;
  /** The folder of the pin that is shown. */
  pinned?: Key;
  commands: Restore[];
  names?: Attributes[];
  pins?: Pin[];
  next?: Key;
  file?: Attributes;
  content?: string;
  withheld?: "private" | "large" | "binary";
  /** Of an erased version: "erased by ..". It replaces content and withheld. */
  erasure?: string;
  canDownload?: boolean;
}

interface Responses {
  status: Status;
  activity: Activity;
  hosts: Hosts;
  log: Log<Entry>;
  commands: Log<Command>;
  deleted: Deleted;
  diff: Diff;
  files: Files;
}

interface Problem {
  isUrgent: boolean;
  /** It normally ends by itself within moments. */
  isRoutine?: boolean;
  text: string;
  /** Messages of hosts. */
  reasons?: string[];
  advice?: string;
  command?: string;
  remedies?: Remedy[];
  link?: string;
}

/** Mean durations in ms; null: there was none. */
interface Sample {
  time: number;
  save: number | null;
  flush: number | null;
}
