//! The contents of a file as the stream that is digested (bbolt/contents.ts), in pieces.

use std::mem::{replace, take};
use std::sync::mpsc::SyncSender;

const PIECE: usize = 256 << 10;

#[derive(Clone, Copy, Default)]
pub struct Counts {
    pub buckets: u64,
    pub keys: u64,
}

/// It may be empty.
#[derive(Default)]
pub struct Piece {
    pub bytes: Vec<u8>,
    /// The bytes of the leaves that were read since the piece before.
    pub read: u64,
    /// Only the last piece has them.
    pub counts: Option<Counts>,
}

/// Waits while its receiver is behind, and refuses once that is gone.
pub struct Stream {
    receiver: SyncSender<Piece>,
    bytes: Vec<u8>,
    read: u64,
    counts: Counts,
}

impl Stream {
    pub fn new(receiver: SyncSender<Piece>) -> Self {
        let bytes = Vec::with_capacity(PIECE);
        Self {
            receiver,
            bytes,
            read: 0,
            counts: Counts::default(),
        }
    }

    pub fn note_read(&mut self, bytes: usize) {
        self.read += bytes as u64;
    }

    pub fn key(&mut self, key: &[u8], value: &[u8]) -> Option<()> {
        self.counts.keys += 1;
        self.item(b'k', key, value)
    }

    pub fn begin_bucket(&mut self, name: &[u8], sequence: &[u8]) -> Option<()> {
        self.counts.buckets += 1;
        self.item(b'b', name, sequence)
    }

    pub fn end_bucket(&mut self) -> Option<()> {
        self.add(b".")
    }

    pub fn finish(mut self) -> Option<()> {
        self.send(Some(self.counts))
    }

    fn item(&mut self, kind: u8, key: &[u8], value: &[u8]) -> Option<()> {
        self.add(label(&mut [0; 43], kind, key, value))?;
        self.add(key)?;
        self.add(value)
    }

    fn add(&mut self, mut bytes: &[u8]) -> Option<()> {
        while let Some((fitting, rest)) = bytes.split_at_checked(PIECE - self.bytes.len()) {
            self.bytes.extend_from_slice(fitting);
            self.send(None)?;
            bytes = rest;
        }
        self.bytes.extend_from_slice(bytes);
        Some(())
    }

    fn send(&mut self, counts: Option<Counts>) -> Option<()> {
        let bytes = replace(&mut self.bytes, Vec::with_capacity(PIECE));
        let read = take(&mut self.read);
        self.receiver
            .send(Piece {
                bytes,
                read,
                counts,
            })
            .ok()
    }
}

/// What precedes an item's key and value.
fn label<'a>(room: &'a mut [u8; 43], kind: u8, key: &[u8], value: &[u8]) -> &'a [u8] {
    // It is written from its end, as the digits come.
    let mut at = room.len();
    for (mark, mut size) in [(b':', value.len()), (b',', key.len())] {
        at -= 1;
        room[at] = mark;
        loop {
            at -= 1;
            room[at] = b'0' + (size % 10) as u8;
            size /= 10;
            if size == 0 {
                break;
            }
        }
    }
    room[at - 1] = kind;
    &room[at - 1..]
}
