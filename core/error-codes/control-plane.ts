/** Errors of Temporal, the API and configuration. */
import { away, busy, exitCodes, invalid, refused, type ErrorDefinition } from './definition.ts';

export const controlPlaneErrors = {
  'metrics.not-served': {
    ...refused,
    message: 'Cannot serve metrics at {address}: {reason}',
    remedy:
      'Choose another port for --listen or --metrics-port, or stop the process that listens on this one.',
  },
  'temporal.unavailable': {
    ...away,
    message: 'Cannot reach Temporal at {address}: {reason}',
    remedy:
      'Start it ("quorumshift dev"), or set TEMPORAL_ADDRESS and TEMPORAL_NAMESPACE. "quorumshift status --local <replica>" works without Temporal.',
  },
  'worker.failed': {
    ...away,
    message: 'The worker of {queue} has stopped: {reason}',
    remedy:
      'Check that Temporal has the namespace and accepts the credentials ("quorumshift doctor"). An agent then reconnects, and a unit restarts its process. Start any other process again.',
  },
  'migrate.workflow-stuck': {
    ...refused,
    message: 'The workflow of {subject} is not replaced, because {actual}, but {reason}',
    remedy:
      'If the message names a release, run the command again with that release or a later one. Otherwise run it again, which replaces the workflow once more, and report this with the log of the run.',
  },
  'demo.failed': {
    ...refused,
    message: 'The demo cannot continue: {reason}',
    remedy:
      'Check that the temporary directory (TMPDIR) has a short path and 1 GB of free space, and that the machine has 2 GB of free memory. Then start the demo again.',
  },
  'dev.running': {
    ...busy,
    message: 'Cannot start dev on {stateDir}: it is already running there as {holder}',
    remedy:
      'Use the running one, or stop it first. A second one needs another "stateDir" and other ports.',
  },
  'dev.server-away': {
    ...away,
    message:
      'Cannot start dev: the configured Temporal server ({foundBy}) does not answer at {address}',
    remedy:
      'Start that server. To let dev start its own server, run "unset TEMPORAL_ADDRESS" or remove the address from the Temporal profile.',
  },
  'temporal.no-server': {
    retryable: false,
    httpStatus: 503,
    exitCode: exitCodes.unreachable,
    message: 'Cannot find or install a Temporal server: {tried}',
    remedy:
      'Set TEMPORAL_ADDRESS to a running server, or install the Temporal CLI (on PATH, or named by QUORUMSHIFT_TEMPORAL_BIN). With micromamba or Go installed, Quorumshift fetches or builds it.',
  },
  'temporal.start-failed': {
    retryable: false,
    httpStatus: 503,
    exitCode: exitCodes.unreachable,
    message: 'Cannot start the Temporal server {binary} at {address}: {reason}',
    remedy:
      'Stop the process that holds the port or the database file, choose another --port, or set TEMPORAL_ADDRESS to another server.',
  },
  'request.invalid': {
    ...invalid,
    message: 'Invalid request: {reason}',
    remedy: 'Correct the fields listed in "errors". /openapi.json describes valid requests.',
  },
  'request.body-too-large': {
    ...invalid,
    httpStatus: 413,
    message: 'The request body is larger than {bytes} bytes',
    remedy: 'Send a smaller body.',
  },
  'request.url-too-long': {
    ...invalid,
    httpStatus: 414,
    message: 'The request URL is longer than {bytes} bytes',
    remedy: 'Pass cursors unchanged, and use names of at most 64 characters.',
  },
  'request.headers-too-large': {
    ...invalid,
    httpStatus: 431,
    message: 'The request headers are larger than {bytes} bytes',
    remedy: 'Send fewer or shorter headers.',
  },
  'request.media-type': {
    ...invalid,
    httpStatus: 415,
    message: 'The request body must be application/json, but it is {actual}',
    remedy: 'Send JSON with the header "Content-Type: application/json".',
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
    message: 'The method {method} is not allowed for {path} (allowed: {allowed})',
    remedy: '/openapi.json lists the methods of each resource.',
  },
  'auth.refused': {
    ...refused,
    httpStatus: 401,
    message: 'The request has no valid API token',
    remedy:
      'Send "Authorization: Bearer <token>" with a token that is neither expired nor revoked. Commands read it from QUORUMSHIFT_API_TOKEN. "quorumshift token create <name> --role <role>" creates one. After a restore of the store, "quorumshift token confirm <name>" makes a token valid again.',
  },
  'auth.role': {
    ...refused,
    httpStatus: 403,
    message:
      'Cannot {action}: this requires the role {required} or higher, and the token has {actual}',
    remedy: 'Use a token with that role. docs/reference/api.md lists what each role may do.',
  },
  'auth.origin': {
    ...refused,
    httpStatus: 403,
    message: 'The request header {header} must be {required}, but it is {actual}',
    remedy: 'Open the page at that address. Programs can use an API token instead.',
  },
  'auth.approval': {
    ...refused,
    httpStatus: 403,
    message:
      'Cannot {action}: with {setting}, starting also approves the cutovers. That requires the role {required} or higher, and the token has {actual}',
    remedy:
      'Use a token with that role, or a policy that makes every cutover wait for approval. The upgrade of a program waits only in a rollout. See docs/reference/api.md.',
  },
  'auth.revival': {
    ...refused,
    httpStatus: 403,
    message:
      'Cannot continue {subject}, because {reason}. That requires the role approve or higher, and the token has {actual}',
    remedy: 'Repeat the request with a token that has that role.',
  },
  'auth.override': {
    ...refused,
    httpStatus: 403,
    message:
      'Cannot {action}: {setting} overrides a safety check. That requires the role {required} or higher, and the token has {actual}',
    remedy: 'Remove that setting, or use a token with that role.',
  },
  'auth.limited': {
    ...refused,
    httpStatus: 403,
    message:
      'Cannot {action}: this requires the role {required} without labels, and the caller has {actual}',
    remedy:
      'Fleets, schedules and the inventory need an unlimited caller. A limited one can migrate its clusters one by one.',
  },
  'auth.cluster': {
    ...refused,
    httpStatus: 403,
    message: 'Cannot change cluster {cluster} ({action}) as {actual}: {reason}',
    remedy:
      'Correct the request or the stored inventory. Otherwise an unlimited caller must make this change.',
  },
  'auth.freeze': {
    ...refused,
    httpStatus: 403,
    message: 'Cannot {action} as {actual}: {reason}',
    remedy:
      'A limited caller can freeze only its own clusters. A freeze is lifted by its author, or by an unlimited caller with the role approve.',
  },
  'auth.undecided': {
    ...away,
    message: 'Cannot check yet whether {actual} may change cluster {cluster} ({action}): {reason}',
    remedy:
      'Nothing was changed. Repeat the request once the agent or the control worker is running again. An unlimited caller can make this change now.',
  },
  'auth.proxy-user': {
    ...refused,
    httpStatus: 401,
    message: 'Cannot use the user name in the proxy’s header {header}: {reason}',
    remedy:
      'Make the proxy strip this header from client requests, or set "api.proxy.userHeader" to a header with another name of the user, such as the email address.',
  },
  'proof.not-found': {
    ...refused,
    httpStatus: 404,
    message: 'Cannot find proof or report {file} of replica {replica} on machine {host}',
    remedy:
      'GET /v1/migrations/<cluster>/<member>/proofs lists the files that are stored on the replica’s current machine.',
  },
  'idempotency.key-missing': {
    ...invalid,
    message: 'The request needs a valid Idempotency-Key header: {actual}',
    remedy: 'Send a new UUID with each change, and the same UUID when you retry it.',
  },
  'idempotency.in-progress': {
    ...refused,
    retryable: true,
    message: 'Operation {operation} has the same Idempotency-Key and is still in progress',
    remedy: 'Wait and retry, or query that operation.',
  },
  'idempotency.key-reused': {
    ...invalid,
    httpStatus: 422,
    message: 'The Idempotency-Key was already used for a different request, operation {operation}',
    remedy: 'Send a new key with each change.',
  },
  'operation.not-found': {
    ...refused,
    httpStatus: 404,
    message: 'Cannot find operation {operation}',
    remedy:
      'Operations are kept for a day. See the audit log for older ones. If its API server ended before the operation did, send the request again with the same key.',
  },
  'api.rate-limited': {
    ...busy,
    httpStatus: 429,
    message: 'Too many requests: the limit is {most} in {window}',
    remedy: 'Wait for the time in Retry-After. Use /events instead of polling.',
  },
  'api.overloaded': {
    ...away,
    message: 'The API is overloaded: at most {most} {what} may be in progress',
    remedy: 'Try again in a moment.',
  },
  'api.unreachable': {
    ...away,
    message: 'Cannot reach the API at {url}: {reason}',
    remedy:
      'Start it ("quorumshift api"), or correct QUORUMSHIFT_API. Without that variable, commands connect to Temporal directly, with an administrator’s rights.',
  },
  'api.failed': {
    retryable: false,
    httpStatus: 500,
    exitCode: exitCodes.unexpected,
    message: 'The API at {url} has failed in request {instance}: {reason}',
    remedy:
      'Search the API’s log for that id. A change may have taken effect, so check the status.',
  },
  'listen.failed': {
    ...refused,
    message: 'Cannot listen at {address}: {reason}',
    remedy:
      'Choose another address or port, or stop the process that listens there. "ss -lptnx" shows that process.',
  },
  'file.unreadable': {
    ...invalid,
    message: 'Cannot read {file}: {reason}',
    remedy:
      'Name a file that exists and that this user may read. For example configurations, see agent.md, storage-host.md and production.md in docs/operate/.',
  },
  'config.invalid': {
    ...invalid,
    message: 'Cannot use configuration {file}: {reason}',
    remedy: 'Correct the fields that the message lists.',
  },
  'variable.invalid': {
    ...invalid,
    message: 'Cannot use the environment variable {name}: its value is none of {values}',
    remedy:
      'Set it to one of those values, or unset it. An installed service reads its variables from /etc/quorumshift/temporal.env.',
  },
  'init.no-answer': {
    ...away,
    message: 'Cannot read the cluster from {url}: {reason}',
    remedy:
      'Give --url the address of a running server, with the token and TLS options that it requires. docs/integrate/cluster-adapters.md lists the permissions of the token.',
  },
  'init.exists': {
    ...refused,
    message: 'Cannot write the files to {directory}, because it exists',
    remedy: 'Name a new directory with --dir. "init" overwrites nothing.',
  },
  'inventory.invalid': {
    ...invalid,
    message: 'Cannot use inventory {file}: {problems}',
    remedy:
      'Correct the listed lines. docs/reference/inventory-and-policy.md describes each key. An editor can check the file against docs/schemas as you type.',
  },
  'discovery.no-answer': {
    ...away,
    message: 'Cannot list the replicas of every machine:{problems}',
    remedy:
      'Nothing was started. Compare the names with "host" in the agents’ configurations, and check that each machine runs its agent and its storage host.',
  },
  'discovery.incomplete': {
    ...refused,
    message: 'Cannot use the discovered groups: {problems}',
    remedy:
      'Nothing was started. Name every machine that has a member, and fix the listed problems (docs/operate/storage-host.md). --skip-incomplete continues with the complete groups, if there are any.',
  },
  'inventory.changed': {
    ...refused,
    httpStatus: 412,
    message:
      'Cannot replace the inventory: the request expects {expected}, but the current inventory is {actual}',
    remedy: 'Read the current inventory, apply your change to it, and send its ETag in If-Match.',
  },
  'request.exists': {
    ...refused,
    httpStatus: 412,
    message:
      'Cannot replace {subject}: it exists with the ETag {actual}, which If-None-Match excludes',
    remedy: 'To replace it, send its ETag in If-Match instead.',
  },
  'schedule.changed': {
    ...refused,
    httpStatus: 412,
    message:
      'Cannot update schedule {schedule}: the request expects revision {expected}, but it has {actual}',
    remedy: 'Read the schedule again, and repeat your change with its current revision.',
  },
  'schedule.unreadable': {
    ...refused,
    message: 'Cannot decode schedule {schedule}, which was edited in Temporal: {reason}',
    remedy: 'Run "quorumshift schedule delete <schedule>", and create it again.',
  },
  'schedule.not-updated': {
    ...refused,
    message: 'Cannot update schedule {schedule}: {reason}',
    remedy:
      'The schedule is unchanged. Correct that, and run "quorumshift schedule update <schedule>".',
  },
  'inventory.not-written': {
    ...refused,
    message: 'Cannot write inventory {file}: {reason}',
    remedy:
      'Nothing was changed. Run the command as the file’s owner, with write access to its directory, or name another file with --output.',
  },
  'policy.invalid': {
    ...invalid,
    message: 'Cannot use rollout policy {file}: {problems}',
    remedy:
      'Correct the listed lines. docs/reference/inventory-and-policy.md describes each key. An editor can check the file against docs/schemas as you type.',
  },
  'rollout.invalid': {
    ...invalid,
    message: 'Cannot create a rollout of {subject}: {reason}',
    remedy: 'Nothing was started. Correct the inventory, the policy or the selection.',
  },
  'snapshot.unknown': {
    retryable: false,
    httpStatus: 404,
    exitCode: exitCodes.refused,
    message: 'Cannot read the pinned configuration {digest} from the store at {store}: {actual}',
    remedy:
      'Store the same inventory and policy again with "quorumshift fleet pin <fleet> --inventory <file> --policy <file>", or abandon the rollout. If the store was not restored or replaced, check that the store worker uses the right one.',
  },
  'snapshot.differs': {
    ...refused,
    message: 'Cannot pin these files for fleet {fleet}: they differ from those of {followers}',
    remedy:
      'Give the inventory, the policy and the selection of clusters as they were at the start. If they are gone, run "quorumshift fleet abandon <fleet>" and start a new rollout.',
  },
  'usage.invalid': {
    ...invalid,
    message: 'Cannot run the command: {reason}',
    remedy: 'See --help.',
  },
} as const satisfies Record<string, ErrorDefinition>;
