/** Errors of Temporal, the API, configuration and the control store. */
import {
  away,
  busy,
  corrupt,
  exitCodes,
  invalid,
  refused,
  type ErrorDefinition,
} from './definition.ts';

export const controlPlaneErrors = {
  'metrics.not-served': {
    ...refused,
    message: 'Cannot serve metrics at {address}: it must be free to listen on: {reason}',
    remedy: 'Give another --metrics-port, or end what listens there.',
  },
  'temporal.unavailable': {
    ...away,
    message: 'Cannot reach Temporal at {address}: {reason}',
    remedy:
      'Start it ("quorumshift dev"), or set TEMPORAL_ADDRESS and TEMPORAL_NAMESPACE. "status --local <replica>" works without.',
  },
  'dev.running': {
    ...busy,
    message: 'Cannot start dev on {stateDir}: no other one may run there: {holder} does',
    remedy:
      'Use that one, or end it first. For a second one, name another "stateDir" and other ports.',
  },
  'dev.server-away': {
    ...away,
    message:
      'Cannot start dev: the Temporal server that is configured ({foundBy}) must answer: none does at {address}',
    remedy:
      'Start that server. Or run "unset TEMPORAL_ADDRESS", or remove the address from the Temporal profile: then dev starts a server of its own.',
  },
  'temporal.no-server': {
    retryable: false,
    httpStatus: 503,
    exitCode: exitCodes.unreachable,
    message: 'Cannot get a Temporal server: one of the known ways must work: {tried}',
    remedy:
      'Set TEMPORAL_ADDRESS to a running server; or install the Temporal CLI (on PATH, or named by QUORUMSHIFT_TEMPORAL_BIN); or install micromamba or Go, by which it is fetched or built.',
  },
  'temporal.start-failed': {
    retryable: false,
    httpStatus: 503,
    exitCode: exitCodes.unreachable,
    message: 'Cannot start Temporal server {binary}: it must answer at {address}: {reason}',
    remedy:
      'End the process that holds the port or the database file, give another --port, or name another server by TEMPORAL_ADDRESS.',
  },
  'request.invalid': {
    ...invalid,
    message: 'Cannot take request: {reason}',
    remedy: 'Correct what "errors" names; /openapi.json says what is taken.',
  },
  'request.body-too-large': {
    ...invalid,
    httpStatus: 413,
    message: 'Cannot take request: its body must have at most {bytes} bytes',
    remedy: 'Send less at once.',
  },
  'request.url-too-long': {
    ...invalid,
    httpStatus: 414,
    message: 'Cannot take request: its URL must have at most {bytes} bytes',
    remedy: 'Use a cursor as it was given, and names of at most 64 letters.',
  },
  'request.headers-too-large': {
    ...invalid,
    httpStatus: 431,
    message: 'Cannot take request: its headers must have at most {bytes} bytes in all',
    remedy: 'Send fewer or shorter headers.',
  },
  'request.media-type': {
    ...invalid,
    httpStatus: 415,
    message: 'Cannot take request: its body must be application/json: it is {actual}',
    remedy: 'Send JSON, and say so by Content-Type.',
  },
  'request.not-found': {
    ...invalid,
    httpStatus: 404,
    message: 'Cannot find resource {path}',
    remedy: '/openapi.json lists every resource.',
  },
  'request.method-not-allowed': {
    ...invalid,
    httpStatus: 405,
    message: 'Cannot {method} resource {path}: the method must be one of {allowed}',
    remedy: '/openapi.json says which methods a resource has.',
  },
  'auth.refused': {
    ...refused,
    httpStatus: 401,
    message: 'Cannot take request: a valid API token must come with it',
    remedy:
      'Send "Authorization: Bearer <token>" with one that is neither expired nor revoked; commands take it from QUORUMSHIFT_API_TOKEN. "quorumshift token create" makes one.',
  },
  'auth.role': {
    ...refused,
    httpStatus: 403,
    message: 'Cannot {action}: the token must have role {required} or more: it has {actual}',
    remedy: 'Use a token of that role; docs/reference/api.md lists what each may do.',
  },
  'auth.origin': {
    ...refused,
    httpStatus: 403,
    message: 'Cannot take request: its header {header} must be {required}: it is {actual}',
    remedy:
      'Open the page at that address. A program may use a token instead, which no other page knows.',
  },
  'auth.approval': {
    ...refused,
    httpStatus: 403,
    message:
      'Cannot {action}: under {setting} its start is the approval of cutovers, so the token must have role {required} or more: it has {actual}',
    remedy:
      'Use a token of that role, or a policy under which every cutover waits for one; docs/reference/api.md says which.',
  },
  'proof.not-found': {
    ...refused,
    httpStatus: 404,
    message: 'Cannot find proof or report {file} of replica {replica} on machine {host}',
    remedy:
      'GET /v1/migrations/<cluster>/<member>/proofs lists those that are kept, on the machine that the replica lies on now.',
  },
  'idempotency.key-missing': {
    ...invalid,
    message: 'Cannot take change: the header Idempotency-Key must come with it: {actual}',
    remedy: 'Send a new UUID with each change, and the same one when you repeat it.',
  },
  'idempotency.in-progress': {
    ...refused,
    retryable: true,
    message:
      'Cannot take change again: the first with this Idempotency-Key must have ended: {operation} has not',
    remedy: 'Wait, then repeat it; or ask for that operation.',
  },
  'idempotency.key-reused': {
    ...invalid,
    httpStatus: 422,
    message:
      'Cannot take change: its Idempotency-Key must be new: operation {operation} has it, for something else',
    remedy: 'Send a new key with each change.',
  },
  'operation.not-found': {
    ...refused,
    httpStatus: 404,
    message: 'Cannot find operation {operation}',
    remedy:
      'Operations are kept for a day; see the audit log for older ones. If a restart of the API has interrupted one, send the call again with its key.',
  },
  'api.rate-limited': {
    ...busy,
    httpStatus: 429,
    message: 'Cannot take request: at most {most} may come in {window}',
    remedy: 'Wait as long as Retry-After says; watch by /events instead of asking again.',
  },
  'api.overloaded': {
    ...away,
    message: 'Cannot take request: at most {most} {what} may be under way',
    remedy: 'Try again in a moment.',
  },
  'api.unreachable': {
    ...away,
    message: 'Cannot reach the API at {url}: {reason}',
    remedy:
      'Start it ("quorumshift api"), or correct QUORUMSHIFT_API. Without that variable, commands use Temporal directly, as an administrator.',
  },
  'listen.failed': {
    ...refused,
    message: 'Cannot listen at {address}: {reason}',
    remedy:
      'Give another address or port, or end the process that listens there: "ss -lptnx" names it.',
  },
  'file.unreadable': {
    ...invalid,
    message: 'Cannot read {file}: {reason}',
    remedy:
      'Name a file that exists and that this user may read. docs/operate/agent.md, docs/operate/storage-host.md and docs/operate/control-plane.md each show a configuration file to begin with.',
  },
  'config.invalid': {
    ...invalid,
    message: 'Cannot use configuration {file}: {reason}',
    remedy: 'Correct the file as the message says.',
  },
  'inventory.invalid': {
    ...invalid,
    message: 'Cannot use inventory {file}: {problems}',
    remedy:
      'Correct the lines named; docs/reference/inventory-and-policy.md says what each key means. An editor that reads docs/schemas checks it as you type.',
  },
  'inventory.changed': {
    ...refused,
    httpStatus: 412,
    message: 'Cannot replace inventory: the present one must be {expected}: it is {actual}',
    remedy: 'Read the present inventory, put the change into that, and send its ETag.',
  },
  'inventory.not-written': {
    ...refused,
    message: 'Cannot write inventory {file}: {reason}',
    remedy:
      'Nothing is changed. Run the command as the owner of the file, who may write to its directory, or name another file with --output.',
  },
  'policy.invalid': {
    ...invalid,
    message: 'Cannot use rollout policy {file}: {problems}',
    remedy:
      'Correct the lines named; docs/reference/inventory-and-policy.md says what each key means. An editor that reads docs/schemas checks it as you type.',
  },
  'rollout.invalid': {
    ...invalid,
    message: 'Cannot make a rollout of {subject}: {reason}',
    remedy: 'Correct the inventory, the policy or the selection; nothing was started.',
  },
  'snapshot.unknown': {
    retryable: false,
    httpStatus: 404,
    exitCode: exitCodes.refused,
    message: 'Cannot read rollout snapshot {digest}: the store at {store} must hold it: {actual}',
    remedy:
      'Run the store worker over the directory in which the rollout was started ("controlDir"); a backup of it holds the snapshot too.',
  },
  'store.unusable': {
    ...refused,
    message: 'Cannot use the control store {file}: {reason}',
    remedy:
      'Name the directory of the store by --control-dir or QUORUMSHIFT_CONTROL_DIR; that of "dev" is "control" in the agent’s state directory. If permission is denied, run the command as the user of the control worker, and give the directory and its files to that user (chown -R). A store of a newer release needs that release; a damaged one is restored from a backup (docs/operate/audit.md).',
  },
  'audit.conflict': {
    ...refused,
    message:
      'Cannot write audit entry "{id}": the same id must have the same content: line {seq} has another',
    remedy: 'Give each operation an id of its own.',
  },
  'audit.broken': {
    ...corrupt,
    message: 'Cannot trust the audit log {place}: {reason}',
    remedy:
      'Nothing is written to a log that has lost its end. "quorumshift audit verify" shows what is there, and docs/operate/audit.md how to accept a loss that is understood.',
  },
  'token.unknown': {
    retryable: false,
    httpStatus: 404,
    exitCode: exitCodes.refused,
    message: 'Cannot {action} token "{name}": it must exist: it does not',
    remedy: 'See "quorumshift token list".',
  },
  'token.exists': {
    ...refused,
    message: 'Cannot create token "{name}": its name must be free: {actual}',
    remedy: 'Choose another name, or revoke that one first.',
  },
  'usage.invalid': {
    ...invalid,
    message: 'Cannot run command: {reason}',
    remedy: 'See --help.',
  },
} as const satisfies Record<string, ErrorDefinition>;
