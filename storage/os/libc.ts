/**
 * Functions of the C library for which Node has no binding. Each is looked up at its first call,
 * among the symbols that this process has loaded. A module that declares one of Linux's therefore
 * also loads on macOS, where the library has another name and lacks most of them.
 */
import koffi from 'koffi';

type Found = ReturnType<ReturnType<typeof koffi.load>['func']>;

export interface LibcFunction {
  (...args: unknown[]): number;
  /** Whether this system has it. */
  exists(): boolean;
  /** Calls it in another thread. */
  inThread(...args: unknown[]): Promise<number>;
}

/** @param declaration as in C, of a function that returns a number */
export function libcFunction(declaration: string): LibcFunction {
  let found: Found | undefined;
  const find = (): Found => (found ??= koffi.load(null).func(declaration));
  const inThread = (...args: unknown[]): Promise<number> =>
    new Promise((resolve, reject) => {
      find().async(...args, (error: Error | null, result: number) =>
        error ? reject(error) : resolve(result),
      );
    });
  const exists = (): boolean => {
    try {
      find();
      return true;
    } catch {
      return false;
    }
  };
  return Object.assign((...args: unknown[]) => find()(...args) as number, { exists, inThread });
}
