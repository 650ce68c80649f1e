//! What bbolt trusts in a file besides its trees, and what a new copy must therefore get right.

use std::os::unix::fs::FileExt;

use super::meta::{Meta, require_both};
use super::node::extent;
use super::pages::{Pages, grow};
use super::{require, u16_at, u64_at};

const META: u16 = 4;
const FREELIST: u16 = 0x10;
/// With this count, the list begins with its real length.
const LONG_LIST: u16 = 0xffff;

/// After the walk: the file is whole, and each page is either in a tree or listed as free.
pub fn require_accounted(pages: &mut Pages, meta: &Meta) -> Option<()> {
    require(pages.count == meta.end)?;
    require_both(&pages.file, meta.page_size)?;
    for page in [0, 1] {
        header(pages, page, META)?;
    }
    let Some(list) = meta.freelist else {
        return Some(());
    };
    let (count, length) = header(pages, list, FREELIST)?;
    pages.reach(0, 2)?;
    pages.reach(list, length)?;
    let mut bytes = Vec::new();
    grow(&mut bytes, (length * meta.page_size).try_into().ok()?)?;
    let position = list * meta.page_size;
    pages.file.read_exact_at(&mut bytes, position).ok()?;
    let (start, count) = match count {
        LONG_LIST => (24, u64_at(&bytes, 16)?.try_into().ok()?),
        short => (16, usize::from(short)),
    };
    for n in 0..count {
        pages.reach(u64_at(&bytes, start + 8 * n)?, 1)?;
    }
    require(pages.reached_count() == pages.count)
}

/// The page's count of elements, and how many pages it takes.
fn header(pages: &Pages, page: u64, kind: u16) -> Option<(u16, u64)> {
    require(page < pages.count)?;
    let (mut bytes, position) = ([0; 16], page * pages.page_size);
    pages.file.read_exact_at(&mut bytes, position).ok()?;
    let (named, length) = extent(&bytes)?;
    require(named == page && u16_at(&bytes, 8)? == kind)?;
    Some((u16_at(&bytes, 10)?, length))
}
