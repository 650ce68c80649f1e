/** What `--image` names: a file, standard input or output, or a pipe such as `<(gzip -dc …)`. */
import { constants, fstatSync, statSync, type Stats } from 'node:fs';
import { open, type FileHandle } from 'node:fs/promises';

import { fail } from '../../core/errors.ts';
import { isErrno } from '../../storage/files/durable-files.ts';
import { nodeFileLayer } from '../../storage/files/node-file-layer.ts';
import { fileSink, streamSink, type ImageSink } from '../../storage/image/image-sink.ts';
import { fileBytes, streamBytes, type ImageBytes } from '../../storage/image/image-source.ts';

/** These are not opened again by name, which fails for a socket or for another user's pipe. */
const standardInput = /^(-|\/dev\/stdin|\/(dev|proc\/self)\/fd\/0)$/;
const standardOutput = /^(-|\/dev\/stdout|\/(dev|proc\/self)\/fd\/1)$/;

const descriptor = /^\/(dev|proc\/self)\/fd\/\d+$/;

/** Also true for a link to it, a copy of its descriptor, and the file that it is redirected to. */
export function isStandardOutput(image: string): boolean {
  if (standardOutput.test(image)) return true;
  const found = statSync(image, { bigint: true, throwIfNoEntry: false });
  const output = fstatSync(1, { bigint: true });
  // A file that has content must be refused, not appended to.
  if (output.isFile() && output.size > 0n) return false;
  return found?.dev === output.dev && found.ino === output.ino;
}

export function imageBytes(image: string): ImageBytes {
  if (standardInput.test(image)) return streamBytes(process.stdin);
  return isStream(statOf(image)) ? pipeBytes(image) : fileBytes(nodeFileLayer, image);
}

/** @throws as {@link fileSink} does */
export async function imageSink(
  image: string,
  options: { readonly isPublic: boolean },
): Promise<ImageSink> {
  if (isStandardOutput(image)) return streamSink(process.stdout);
  const found = statOf(image);
  const isRedirected = descriptor.test(image) && found?.isFile() === true && found.size === 0;
  if (!isStream(found) && !isRedirected) return fileSink(nodeFileLayer, image, options);
  const pipe = await open(image, constants.O_WRONLY);
  return {
    write: (bytes) => pipe.writeFile(bytes).catch(readerGone(image)),
    finish: () => pipe.close(),
    abort: () => pipe.close(),
  };
}

function statOf(path: string): Stats | undefined {
  return statSync(path, { throwIfNoEntry: false });
}

function isStream(found: Stats | undefined): boolean {
  return found !== undefined && (found.isFIFO() || found.isCharacterDevice());
}

/** Reads nothing ahead, because a read that waits for the writer would keep the process alive. */
function pipeBytes(path: string): ImageBytes {
  let opened: Promise<FileHandle> | null = null;
  return {
    read: async (target) => {
      const pipe = await (opened ??= open(path, 'r'));
      let filled = 0;
      while (filled < target.length) {
        const { bytesRead } = await pipe.read(target, filled, target.length - filled, null);
        if (bytesRead === 0) break;
        filled += bytesRead;
      }
      return filled;
    },
    close: async () => (await opened?.catch(() => null))?.close(),
  };
}

/** A pipe that has lost its reader is not a disk error. */
function readerGone(image: string): (cause: unknown) => never {
  return (cause) => {
    throw isErrno(cause, 'EPIPE') ? fail('image.pipe-closed', { image }, { cause }) : cause;
  };
}
