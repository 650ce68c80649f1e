//! Converts many entries of hashicorp/raft, or items of a bbolt file, in one call. The caller finds
//! them, and names each by a span: its start and its end.

use std::io::Write;
use std::ops::Range;

use napi::bindgen_prelude::{BigInt, Uint8ArraySlice, Uint32ArraySlice};
use napi_derive::napi;

use crate::raft_entry::{Entry, TimeFormat};
use crate::refusing;

fn ranges(spans: &[u32]) -> impl Iterator<Item = Range<usize>> {
    let (pairs, _) = spans.as_chunks::<2>();
    pairs.iter().map(|&[from, to]| from as usize..to as usize)
}

/// Appends canonical entries to `target` from `at` on, and writes the end of each to `ends`. It stops
/// before the first that does not fit, is unusual, or does not have the next index and the term.
#[napi]
#[allow(clippy::too_many_arguments)]
pub fn gather_entries(
    store: String,
    source: &[u8],
    spans: &[u32],
    next_index: BigInt,
    term: BigInt,
    mut target: Uint8ArraySlice,
    at: u32,
    mut ends: Uint32ArraySlice,
) -> u32 {
    let (target, ends) = (changed!(target), changed!(ends));
    let (index, term, is_wal) = (next_index.get_u64().1, term.get_u64().1, store == "wal");
    let mut count = 0;
    refusing(|| {
        let room = target.len();
        let mut out = target.get_mut(at as usize..)?;
        for (range, end) in ranges(spans).zip(ends) {
            let bytes = source.get(range)?;
            let entry = match is_wal {
                true => Entry::from_wal(bytes),
                false => Entry::from_boltdb(bytes),
            }
            .filter(|entry| entry.index == index + u64::from(count) && entry.term == term)?;
            entry.write_canonical(&mut out)?;
            *end = (room - out.len()) as u32;
            count += 1;
        }
        Some(())
    });
    count
}

/// Writes each canonical entry to its span of `target`. False unless each fills its span exactly.
#[napi]
pub fn encode_entries(
    form: String,
    bytes: &[u8],
    offsets: &[u32],
    mut target: Uint8ArraySlice,
    spans: &[u32],
) -> bool {
    let target = changed!(target);
    let time_format = match form.as_str() {
        "wal" => None,
        "long" => Some(TimeFormat::Long),
        "short" => Some(TimeFormat::Short),
        "none" => Some(TimeFormat::None),
        _ => return false,
    };
    refusing(|| {
        for (i, range) in ranges(spans).enumerate() {
            let entry =
                Entry::from_canonical(&bytes[offsets[i] as usize..offsets[i + 1] as usize])?;
            let mut out = target.get_mut(range)?;
            match time_format {
                None => entry.write_wal(&mut out),
                Some(format) => entry.write_boltdb(&mut out, format),
            }
            .filter(|()| out.is_empty())?;
        }
        Some(())
    })
    .is_some()
}

/// Copies each span of `source` to its span of `target`. False unless their lengths are equal.
#[napi]
pub fn copy_spans(source: &[u8], from: &[u32], mut target: Uint8ArraySlice, to: &[u32]) -> bool {
    let target = changed!(target);
    refusing(|| {
        for (from, to) in ranges(from).zip(ranges(to)) {
            let (from, to) = (source.get(from)?, target.get_mut(to)?);
            (from.len() == to.len()).then(|| to.copy_from_slice(from))?;
        }
        (from.len() == to.len()).then_some(())
    })
    .is_some()
}

/// Writes the items of the bbolt leaves that begin at `starts`, as their digest takes them
/// (storage/families/hashicorp/bbolt/contents.ts). Returns their bytes, or -1 if one is a bucket or
/// they do not fit.
#[napi]
pub fn list_keys(source: &[u8], starts: &[u32], mut target: Uint8ArraySlice) -> i32 {
    let mut out = changed!(target);
    crate::count_of(refusing(|| {
        let room = out.len();
        for start in starts {
            let leaf = source.get(*start as usize..)?;
            let count = u16::from_le_bytes(*leaf.get(10..)?.first_chunk()?);
            for i in 1..=usize::from(count) {
                list_key(leaf.get(16 * i..)?, &mut out)?;
            }
        }
        Some(room - out.len())
    }))
}

fn list_key(element: &[u8], out: &mut &mut [u8]) -> Option<()> {
    let (words, _) = element.as_chunks::<4>();
    let [flags, position, key, value] = words
        .first_chunk()?
        .map(|word| u32::from_le_bytes(word) as usize);
    let item = element.get(position..position + key + value)?;
    (flags & 1 == 0).then(|| write!(out, "k{key},{value}:").ok())??;
    out.write_all(item).ok()
}
