// npm run proto: writes the code of host/proto anew, in TypeScript and Go. Needs Go.
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

import { install, launch, LauncherError, part, requireNode, root, run } from './prepare.mjs';

/** Their output must build with the versions in integrations/go/go.mod. */
const plugins = [
  'google.golang.org/protobuf/cmd/protoc-gen-go@v1.36.12',
  'google.golang.org/grpc/cmd/protoc-gen-go-grpc@v1.6.2',
];

async function required(command, args, env = {}) {
  const code = await run(command, args, { env });
  if (code !== 0) throw new LauncherError(`${command} ${args.join(' ')} failed`);
}

/** Entries stay in the message that brought them: ts-proto copies bytes, and has no option. */
function leaveEntriesInPlace() {
  const file = join(root, 'host', 'proto', 'gen', 'storage_host.ts');
  const copy = /^( +)message\.canonical = Buffer\.from\(reader\.bytes\(\)\);$/gm;
  const view =
    '$1const bytes = reader.bytes();\n' +
    '$1message.canonical = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);';
  const code = readFileSync(file, 'utf8');
  if (!copy.test(code)) throw new LauncherError(`${file} decodes entries in an unknown way`);
  writeFileSync(file, code.replaceAll(copy, view));
}

await launch(async () => {
  requireNode();
  await install();
  const GOBIN = join(root, '.cache', 'go-bin');
  await part('plugins', async () => {
    for (const plugin of plugins) await required('go', ['install', plugin], { GOBIN });
  });
  mkdirSync(join(root, 'integrations', 'go', 'hostpb'), { recursive: true });
  const bin = join(root, 'node_modules', '.bin');
  await part('generate', async () => {
    await required(join(bin, 'buf'), ['generate']);
    leaveEntriesInPlace();
    await required(join(bin, 'buf'), ['generate', '--template', 'buf.gen.go.yaml']);
  });
  return 0;
});
