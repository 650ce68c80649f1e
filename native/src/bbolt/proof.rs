//! Digests one file, or compares two. Each has a thread that walks it, and that runs ahead of the
//! caller by only a few pieces. So a caller that waits between its steps throttles or pauses both.

use std::fs::File;
use std::os::fd::BorrowedFd;
use std::sync::mpsc::{Receiver, sync_channel};
use std::sync::{Arc, Mutex};
use std::thread::{Builder, JoinHandle};

use napi::bindgen_prelude::AsyncTask;
use napi::{Env, Result, Task};
use napi_derive::napi;

use super::stream::{Piece, Stream};
use super::walk::walk;
use crate::hashing::{Sha256, new_sha256};

const PIECES_AHEAD: usize = 4;
const PIECES_PER_STEP: usize = 4;
/// A debug build needs more than the default for the deepest walk that is allowed.
const STACK: usize = 8 << 20;

struct Reader {
    pieces: Receiver<Piece>,
    thread: JoinHandle<Option<()>>,
}

#[napi(object)]
pub struct BoltSource {
    pub descriptor: i32,
    /// Whether it must also pass the checks of a new copy.
    pub is_copy: bool,
}

impl Reader {
    fn start(source: BoltSource) -> Option<Self> {
        let BoltSource {
            descriptor,
            is_copy,
        } = source;
        super::require(descriptor >= 0)?;
        // SAFETY: the caller keeps the file open during this call. The thread gets its own copy.
        let borrowed = unsafe { BorrowedFd::borrow_raw(descriptor) };
        let file = File::from(borrowed.try_clone_to_owned().ok()?);
        let (sender, pieces) = sync_channel(PIECES_AHEAD);
        let builder = Builder::new().name("bbolt".into()).stack_size(STACK);
        let thread = builder
            .spawn(move || walk(file, Stream::new(sender), is_copy))
            .ok()?;
        Some(Self { pieces, thread })
    }
}

struct Work {
    readers: Vec<Reader>,
    hash: Sha256,
    /// The first file's latest piece, and how much of it has been compared.
    piece: Piece,
    compared: usize,
}

#[napi(object)]
#[derive(Default)]
pub struct BoltStep {
    /// The bytes of the leaves that this step has covered, in all files.
    pub read: f64,
    pub is_different: bool,
    /// Only once every file has been read to its end.
    pub digest: Option<String>,
    pub buckets: f64,
    pub keys: f64,
}

impl Work {
    /// A thread that refuses its file, or panics, ends without a last piece.
    fn step(&mut self) -> Option<BoltStep> {
        let mut step = BoltStep::default();
        for _ in 0..PIECES_PER_STEP {
            let is_last = match self.readers.get(1) {
                Some(other) => {
                    let piece = other.pieces.recv().ok()?;
                    step.read += piece.read as f64;
                    step.is_different = !self.continues_with(&piece, &mut step)?;
                    piece.counts.is_some()
                }
                None => {
                    self.advance(&mut step)?;
                    self.piece.counts.is_some()
                }
            };
            if step.is_different {
                break;
            }
            if is_last {
                let counts = self.piece.counts?;
                step.digest = Some(self.hash.hex().ok()?);
                (step.buckets, step.keys) = (counts.buckets as f64, counts.keys as f64);
                break;
            }
        }
        Some(step)
    }

    /// Takes and hashes the first file's next piece.
    fn advance(&mut self, step: &mut BoltStep) -> Option<()> {
        (self.piece, self.compared) = (self.readers.first()?.pieces.recv().ok()?, 0);
        step.read += self.piece.read as f64;
        self.hash.add_now(&self.piece.bytes).ok()
    }

    /// Whether the first file's stream continues with a piece of the other, and ends with its last.
    fn continues_with(&mut self, other: &Piece, step: &mut BoltStep) -> Option<bool> {
        let mut rest = Some(other.bytes.as_slice());
        self.take(other.bytes.len(), step, |part| {
            rest = rest.and_then(|bytes| bytes.strip_prefix(part));
        })?;
        let mut is_equal = rest.is_some_and(<[u8]>::is_empty);
        if other.counts.is_some() {
            self.take(1, step, |part| is_equal &= part.is_empty())?;
        }
        Some(is_equal)
    }

    /// Passes on the first file's next bytes, which are fewer at its end.
    fn take(
        &mut self,
        mut bytes: usize,
        step: &mut BoltStep,
        mut each: impl FnMut(&[u8]),
    ) -> Option<()> {
        loop {
            let rest = &self.piece.bytes[self.compared..];
            let count = bytes.min(rest.len());
            each(&rest[..count]);
            self.compared += count;
            bytes -= count;
            if bytes == 0 || self.piece.counts.is_some() {
                return Some(());
            }
            self.advance(step)?;
        }
    }
}

type Shared = Arc<Mutex<Work>>;

#[napi]
pub struct BoltProof(Shared);

/// Null if a thread cannot be started, or this build of Node does not export its SHA-256.
#[napi]
pub fn prove_bolt(sources: Vec<BoltSource>) -> Option<BoltProof> {
    super::require(sources.len() <= 2)?;
    let hash = new_sha256()?;
    let readers = sources
        .into_iter()
        .map(Reader::start)
        .collect::<Option<_>>()?;
    Some(BoltProof(Arc::new(Mutex::new(Work {
        readers,
        hash,
        piece: Piece::default(),
        compared: 0,
    }))))
}

#[napi]
impl BoltProof {
    /// Compares and hashes about a megabyte, by a thread of libuv. Null for a refusal.
    #[napi]
    pub fn step(&self) -> AsyncTask<Stepping> {
        AsyncTask::new(Stepping(self.0.clone()))
    }

    /// Resolves once the threads have ended, and have closed their files.
    #[napi]
    pub fn close(&self) -> AsyncTask<Closing> {
        AsyncTask::new(Closing(self.0.clone()))
    }
}

pub struct Stepping(Shared);

impl Task for Stepping {
    type Output = Option<BoltStep>;
    type JsValue = Option<BoltStep>;

    fn compute(&mut self) -> Result<Self::Output> {
        Ok(crate::refusing(|| self.0.lock().ok()?.step()))
    }

    fn resolve(&mut self, _env: Env, step: Self::Output) -> Result<Self::JsValue> {
        Ok(step)
    }
}

pub struct Closing(Shared);

impl Task for Closing {
    type Output = ();
    type JsValue = ();

    fn compute(&mut self) -> Result<()> {
        let mut work = self
            .0
            .lock()
            .unwrap_or_else(|poisoned| poisoned.into_inner());
        for Reader { pieces, thread } in work.readers.drain(..) {
            drop(pieces);
            thread.join().ok();
        }
        Ok(())
    }

    fn resolve(&mut self, _env: Env, (): ()) -> Result<()> {
        Ok(())
    }
}
