/**
 * Loads a command's code only when the command runs, because help and usage errors do not need it.
 * `onDemand(() => import(…))` returns a function that turns an export of the module into an action.
 */
export function onDemand<Module>(load: () => Promise<Module>) {
  return <Given extends readonly unknown[]>(
    pick: (module: Module) => (...given: Given) => Promise<void>,
  ): ((...given: Given) => Promise<void>) => {
    return async (...given) => pick(await load())(...given);
  };
}
