/** What `npm pack` makes of this checkout, installed in a directory of its own. */
import { execFile } from 'node:child_process';
import { mkdir, mkdtemp, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { promisify } from 'node:util';

const checkout = resolve('.');

export interface Ended {
  readonly code: number;
  /** Of stdout and stderr, in this order. */
  readonly output: string;
}

export class InstalledPackage {
  /** Of the project that has the package. */
  readonly root: string;

  private constructor(root: string) {
    this.root = root;
  }

  /** Its dependencies are those of the checkout, so that nothing is downloaded. */
  static async create(): Promise<InstalledPackage> {
    const installed = new InstalledPackage(await mkdtemp(join(tmpdir(), 'quorumshift-package-')));
    const { root, directory } = installed;
    await mkdir(directory, { recursive: true });
    const pack = ['pack', '--ignore-scripts', '--json', '--pack-destination', root];
    const { stdout } = await promisify(execFile)('npm', pack, { maxBuffer: Infinity });
    const [{ filename }] = JSON.parse(stdout);
    const tar = ['xzf', join(root, filename), '--strip-components', '1', '-C', directory];
    await promisify(execFile)('tar', tar);
    await symlink(join(checkout, 'node_modules'), join(directory, 'node_modules'));
    await writeFile(join(root, 'package.json'), JSON.stringify({ type: 'module' }));
    return installed;
  }

  get directory(): string {
    return join(this.root, 'node_modules', 'quorumshift');
  }

  /**
   * Compiles a program to `<name>.js`.
   * @returns the compiler's errors in it and in the package, without those in dependencies
   */
  async compile(name: string, program: string): Promise<string[]> {
    await writeFile(join(this.root, `${name}.ts`), program);
    const compiler = join(checkout, 'node_modules', 'typescript', 'bin', 'tsc');
    const types = ['--types', 'node', '--typeRoots', join(checkout, 'node_modules', '@types')];
    const options = ['--strict', '--target', 'es2022', '--module', 'nodenext', ...types];
    const { output } = await this.run([compiler, '--pretty', 'false', ...options, `${name}.ts`]);
    const inDependency = /node_modules\/(?!quorumshift(\/dist|-client)\/)/;
    return output
      .split('\n')
      .filter((line) => line.includes('error TS') && !inDependency.test(line));
  }

  /** Runs Node in the project. */
  async run(args: readonly string[], env: Readonly<Record<string, string>> = {}): Promise<Ended> {
    return new Promise((done) => {
      const options = { cwd: this.root, env: { ...process.env, ...env }, maxBuffer: Infinity };
      const child = execFile(process.execPath, args, options, (_error, stdout, stderr) => {
        done({ code: child.exitCode ?? 1, output: `${stdout}${stderr}` });
      });
    });
  }

  async remove(): Promise<void> {
    await rm(this.root, { recursive: true });
  }
}

/** Returns the program with the names and paths of a test. */
export function at(program: string, places: Readonly<Record<string, string>>): string {
  return Object.entries(places).reduce((text, [written, place]) => {
    if (!text.includes(written)) throw new Error(`the program does not name ${written}`);
    return text.replaceAll(written, place);
  }, program);
}
