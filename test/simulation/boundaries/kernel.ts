/** What the product asks the kernel past the file layer: free space, and the table of mounts. */

/** Every disk is empty at the preflight; it fills up later. */
export async function statfs(): Promise<object> {
  return { bavail: 2 ** 30, bsize: 4096, files: 0, ffree: 0 };
}

export async function realpath(path: string): Promise<string> {
  return path;
}

/** `/proc/self/mountinfo`: no path of an instance is a mount point. */
export async function readFile(): Promise<string> {
  return '';
}
