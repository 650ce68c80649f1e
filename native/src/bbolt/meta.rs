//! Chooses the transaction to read from the two meta pages.

use std::fs::File;
use std::io::ErrorKind;
use std::os::unix::fs::FileExt;

use super::{require, u32_at, u64_at};

/// bbolt's `Meta`, which follows the page header and ends with the FNV-1a of its other fields.
type Stored = [u8; 64];

#[derive(Clone, Copy)]
pub struct Meta {
    pub page_size: u64,
    pub root: u64,
    /// `None` if the free pages are not listed.
    pub freelist: Option<u64>,
    /// The first page that has never been used.
    pub end: u64,
    transaction: u64,
}

fn parse(stored: &Stored) -> Option<Meta> {
    let sum = stored[..56]
        .iter()
        .fold(0xcbf2_9ce4_8422_2325_u64, |sum, byte| {
            (sum ^ u64::from(*byte)).wrapping_mul(0x100_0000_01b3)
        });
    require(u32_at(stored, 0)? == 0xed0c_daed && u32_at(stored, 4)? == 2)?;
    require(u64_at(stored, 56)? == sum)?;
    Some(Meta {
        page_size: u32_at(stored, 8)?.into(),
        root: u64_at(stored, 16)?,
        freelist: Some(u64_at(stored, 32)?).filter(|page| *page != u64::MAX),
        end: u64_at(stored, 40)?,
        transaction: u64_at(stored, 48)?,
    })
}

/// A page beyond the end of the file reads as zeros, and so as invalid.
fn read(file: &File, position: u64) -> Option<Stored> {
    let mut stored = [0; 64];
    match file.read_exact_at(&mut stored, position + 16) {
        Ok(()) => Some(stored),
        Err(error) => (error.kind() == ErrorKind::UnexpectedEof).then_some([0; 64]),
    }
}

/// bbolt goes back to the valid page in silence. A copy would make that loss permanent, so the file
/// is refused if one flipped bit has spoilt a newer transaction.
fn unless_outdated(valid: Meta, spoilt: &Stored) -> Option<Meta> {
    let repaired = (0..spoilt.len() * 8).find_map(|bit| {
        let mut tried = *spoilt;
        tried[bit / 8] ^= 1 << (bit % 8);
        parse(&tried)
    });
    require(repaired.is_none_or(|lost| lost.transaction <= valid.transaction))?;
    Some(valid)
}

pub fn require_both(file: &File, page_size: u64) -> Option<()> {
    for position in [0, page_size] {
        require(parse(&read(file, position)?)?.page_size == page_size)?;
    }
    Some(())
}

pub fn newest(file: &File) -> Option<Meta> {
    let mut page_sizes = (10..=17).map(|bits| 1 << bits);
    let second_at = |size| parse(&read(file, size)?).filter(|meta| meta.page_size == size);
    let stored = read(file, 0)?;
    let Some(first) = parse(&stored) else {
        return unless_outdated(page_sizes.find_map(second_at)?, &stored);
    };
    require(page_sizes.any(|size| size == first.page_size))?;
    match second_at(first.page_size) {
        Some(second) if second.transaction > first.transaction => Some(second),
        Some(_) => Some(first),
        None => unless_outdated(first, &read(file, first.page_size)?),
    }
}
