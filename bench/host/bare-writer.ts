/**
 * The least that a host in Node could do for an append: it writes each request durably by one of
 * libuv's threads, into space that is there already, and answers. It checks and decodes nothing.
 *
 *     node bare-writer.js <socket> <file>
 */
import { closeSync, constants, fsyncSync, openSync, write, writeSync } from 'node:fs';
import { createServer } from 'node:net';

/** Written over and over. */
const fileBytes = 8 * 1024 * 1024;
const pageBytes = 4096;

const [socket = '', path = ''] = process.argv.slice(2);
const zeros = openSync(path, 'w');
// Page by page: the kernel would keep a large write in large pieces, and write all of one back.
for (let at = 0; at < fileBytes; at += pageBytes) writeSync(zeros, Buffer.alloc(pageBytes));
fsyncSync(zeros);
closeSync(zeros);

const file = openSync(path, constants.O_RDWR | constants.O_DSYNC);
const answer = Buffer.alloc(1);
let end = 0;

// Its client sends one small request at a time, which comes in one piece.
createServer((connection) => {
  connection.on('data', (request: Buffer) => {
    const at = end + request.length > fileBytes ? 0 : end;
    end = at + request.length;
    write(file, request, 0, request.length, at, (error) => {
      if (error) throw error;
      connection.write(answer);
    });
  });
}).listen(socket, () => console.log('ready'));
