//! Quorumshift's native part. Each function does in one call what storage/ does entry by entry in
//! TypeScript, with the same result. What it refuses, the TypeScript path looks at again.

/// Arrays that are changed. Calls are synchronous, so JavaScript touches none of them meanwhile.
/// That no two arguments overlap is for the caller to see to.
macro_rules! changed {
    ($array:ident) => {
        // SAFETY: as above.
        unsafe { $array.as_mut() }
    };
}

pub mod bbolt;
mod comparing;
pub mod converting;
pub mod crc64;
mod decoding;
pub mod hashing;
mod murmur;
mod packing;
mod raft_entry;
mod reading;
mod records;
mod run;

use std::fs::File;
use std::mem::ManuallyDrop;
use std::os::fd::FromRawFd;
use std::panic::{AssertUnwindSafe, catch_unwind};

use napi::bindgen_prelude::{
    AsyncTask, BigInt, BigInt64Array, Uint8Array, Uint8ArraySlice, Uint32Array, Uint32ArraySlice,
};
use napi::{Env, Result, Task};
use napi_derive::napi;

/// Raised when a function changes; storage/bulk/native-addon.ts asks for this very one.
#[napi]
pub const INTERFACE_VERSION: u32 = 13;

/// A panic is a refusal too: it must not end the process.
fn refusing<T>(work: impl FnOnce() -> Option<T>) -> Option<T> {
    catch_unwind(AssertUnwindSafe(work)).ok().flatten()
}

/// -1 for a refusal.
fn count_of(count: Option<usize>) -> i32 {
    count.and_then(|n| i32::try_from(n).ok()).unwrap_or(-1)
}

/// [`reading::Wanted`], and where in the file the run begins.
#[napi(object)]
pub struct WantedRun {
    pub position: i64,
    pub first_index: BigInt,
    pub max_count: u32,
    pub states_payloads: bool,
    pub hashes_leaves: bool,
}

/// [`run::Run`].
#[napi(object)]
pub struct EntryRun {
    pub count: u32,
    /// One array, since each costs as much as a hundred entries: offsets, one more than there are
    /// entries; `crc_count` checksums; hashes of leaves.
    pub numbers: Uint32Array,
    pub crc_count: u32,
    pub checked: bool,
    pub one_term: bool,
    pub plain_no_ops: bool,
    pub has_configuration: bool,
}

impl From<run::Run> for EntryRun {
    fn from(run: run::Run) -> Self {
        let count = run.count() as u32;
        let mut numbers = run.offsets;
        numbers.extend_from_slice(&run.crcs);
        for hash in &run.leaves {
            let (words, _) = hash.as_chunks::<4>();
            numbers.extend(words.iter().map(|word| u32::from_ne_bytes(*word)));
        }
        Self {
            count,
            numbers: numbers.into(),
            crc_count: run.crcs.len() as u32,
            checked: run.checked,
            one_term: run.one_term,
            plain_no_ops: run.plain_no_ops,
            has_configuration: run.has_configuration,
        }
    }
}

pub struct Reading {
    file: i32,
    position: u64,
    target: Uint8Array,
    wanted: reading::Wanted,
}

impl Task for Reading {
    type Output = Option<run::Run>;
    type JsValue = Option<EntryRun>;

    fn compute(&mut self) -> Result<Self::Output> {
        // SAFETY: the caller keeps the file open, and gives the target away, until the promise is
        // settled. The file stays the caller's.
        let file = ManuallyDrop::new(unsafe { File::from_raw_fd(self.file) });
        let target = unsafe { self.target.as_mut() };
        Ok(refusing(|| {
            reading::read(&file, self.position, target, &self.wanted)
        }))
    }

    fn resolve(&mut self, _env: Env, run: Self::Output) -> Result<Self::JsValue> {
        Ok(run.map(EntryRun::from))
    }
}

/// Fills `target` by a thread of libuv; null for a refusal.
#[napi]
pub fn read_records(file: i32, target: Uint8Array, wanted: WantedRun) -> AsyncTask<Reading> {
    AsyncTask::new(Reading {
        file,
        position: wanted.position.unsigned_abs(),
        target,
        wanted: reading::Wanted {
            first_index: wanted.first_index.get_i64().0,
            max_count: wanted.max_count as usize,
            states_payloads: wanted.states_payloads,
            hashes_leaves: wanted.hashes_leaves,
        },
    })
}

/// [`comparing::Place`], by the file's descriptor.
#[napi(object)]
pub struct RecordPlace {
    pub file: i32,
    pub position: i64,
}

/// [`comparing::Equal`].
#[napi(object)]
pub struct EqualRecords {
    pub count: u32,
    pub bytes: i64,
    /// Back to back.
    pub leaves: Uint8Array,
    pub head: Uint8Array,
    pub tail: Uint8Array,
    pub terms_from: Uint32Array,
    pub terms: BigInt64Array,
    pub configurations: Vec<Uint8Array>,
}

impl From<comparing::Equal> for EqualRecords {
    fn from(equal: comparing::Equal) -> Self {
        let (from, terms): (Vec<u32>, Vec<i64>) = equal
            .terms
            .iter()
            .map(|(at, term)| (*at as u32, *term))
            .unzip();
        Self {
            count: equal.count as u32,
            bytes: equal.bytes as i64,
            leaves: equal.leaves.concat().into(),
            head: equal.head.into(),
            tail: equal.tail.into(),
            terms_from: from.into(),
            terms: terms.into(),
            configurations: equal.configurations.into_iter().map(Into::into).collect(),
        }
    }
}

pub struct Comparing {
    places: [RecordPlace; 2],
    first_index: i64,
    max_count: usize,
}

impl Task for Comparing {
    type Output = Option<comparing::Equal>;
    type JsValue = Option<EqualRecords>;

    fn compute(&mut self) -> Result<Self::Output> {
        // SAFETY: the caller keeps the files open until the promise is settled. They stay its own.
        let files = self
            .places
            .each_ref()
            .map(|place| ManuallyDrop::new(unsafe { File::from_raw_fd(place.file) }));
        let places = [0, 1].map(|side| comparing::Place {
            file: &files[side],
            position: self.places[side].position.unsigned_abs(),
        });
        Ok(refusing(|| {
            comparing::compare(places, self.first_index, self.max_count)
        }))
    }

    fn resolve(&mut self, _env: Env, equal: Self::Output) -> Result<Self::JsValue> {
        Ok(equal.map(EqualRecords::from))
    }
}

/// By a thread of libuv; null for a refusal.
#[napi]
pub fn compare_records(
    one: RecordPlace,
    other: RecordPlace,
    first_index: BigInt,
    max_count: u32,
) -> AsyncTask<Comparing> {
    AsyncTask::new(Comparing {
        places: [one, other],
        first_index: first_index.get_i64().0,
        max_count: max_count as usize,
    })
}

pub struct Decoding {
    stored: Uint8Array,
    target: Option<Uint8Array>,
    wanted: decoding::Wanted,
}

impl Task for Decoding {
    type Output = Option<run::Run>;
    type JsValue = Option<EntryRun>;

    fn compute(&mut self) -> Result<Self::Output> {
        let Self {
            stored,
            target,
            wanted,
        } = self;
        // SAFETY: the caller gives both away until the promise is settled.
        let target = target.as_mut().map(|target| unsafe { target.as_mut() });
        Ok(refusing(|| decoding::decode(stored, target, wanted)))
    }

    fn resolve(&mut self, _env: Env, run: Self::Output) -> Result<Self::JsValue> {
        Ok(run.map(EntryRun::from))
    }
}

/// By a thread of libuv; null for a refusal. `target` is for the content of what is stored packed.
#[napi]
pub fn decode_entries(
    stored: Uint8Array,
    target: Option<Uint8Array>,
    stored_crc: u32,
    payload_crcs: bool,
) -> AsyncTask<Decoding> {
    AsyncTask::new(Decoding {
        stored,
        target,
        wanted: decoding::Wanted {
            stored_crc,
            payload_crcs,
        },
    })
}

#[napi]
pub fn copy_records(
    bytes: &[u8],
    offsets: &[u32],
    crcs: &[u32],
    mut target: Uint8ArraySlice,
) -> bool {
    refusing(|| records::copy_records(bytes, offsets, crcs, changed!(target))).is_some()
}

#[napi]
pub fn parse_canonical(bytes: &[u8], first_index: BigInt, mut offsets: Uint32ArraySlice) -> i32 {
    count_of(refusing(|| {
        records::parse_canonical(bytes, first_index.get_i64().0, changed!(offsets))
    }))
}

#[napi(js_name = "crc32c")]
pub fn crc32c(bytes: &[u8]) -> u32 {
    ::crc32c::crc32c(bytes)
}

#[napi]
pub fn unpack(packed: &[u8], mut target: Uint8ArraySlice) -> bool {
    refusing(|| packing::unpack(packed, changed!(target))).is_some()
}

#[napi]
pub fn room_for_packed(content_bytes: u32) -> u32 {
    u32::try_from(packing::room_for(content_bytes as usize)).unwrap_or(u32::MAX)
}

pub struct Packing {
    content: Uint8Array,
    target: Uint8Array,
}

impl Task for Packing {
    type Output = i32;
    type JsValue = i32;

    fn compute(&mut self) -> Result<i32> {
        let Self { content, target } = self;
        // SAFETY: the caller gives both away until the promise is settled.
        let target = unsafe { target.as_mut() };
        Ok(count_of(refusing(|| packing::pack(content, target))))
    }

    fn resolve(&mut self, _env: Env, bytes: i32) -> Result<i32> {
        Ok(bytes)
    }
}

/// By a thread of libuv; neither array may be touched until it is done.
#[napi]
pub fn pack(content: Uint8Array, target: Uint8Array) -> AsyncTask<Packing> {
    AsyncTask::new(Packing { content, target })
}
