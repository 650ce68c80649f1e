//! A branch or a leaf: a header, a table of elements, and their keys and values.
//!
//! ```text
//! header          u64 page, u16 kind, u16 elements, u32 further pages
//! branch element  u32 distance from the element to its key, u32 key size, u64 child
//! leaf element    u32 flags, u32 distance, u32 key size, u32 value size
//! ```

use super::{require, u16_at, u32_at, u64_at};

/// The size of the header, and of each element.
const ROW: usize = 16;
const BRANCH: u16 = 1;
const LEAF: u16 = 2;

/// Its bytes end with its last key or value.
#[derive(Clone, Copy)]
pub struct Node<'a> {
    bytes: &'a [u8],
    pub is_leaf: bool,
    pub count: usize,
}

pub struct Item<'a> {
    pub key: &'a [u8],
    pub value: &'a [u8],
    pub is_bucket: bool,
}

/// The page that the header names, and how many pages the node takes.
pub fn extent(header: &[u8]) -> Option<(u64, u64)> {
    Some((u64_at(header, 0)?, u64::from(u32_at(header, 12)?) + 1))
}

impl<'a> Node<'a> {
    /// `Err` says how many bytes it needs at least, if `bytes` has fewer.
    pub fn parse(bytes: &'a [u8]) -> Option<Result<Self, usize>> {
        let (kind, count) = (u16_at(bytes, 8)?, usize::from(u16_at(bytes, 10)?));
        require(kind == LEAF || (kind == BRANCH && count > 0))?;
        let is_leaf = kind == LEAF;
        let table = ROW * (1 + count);
        if table > bytes.len() {
            return Some(Err(table));
        }
        let mut node = Self {
            bytes,
            is_leaf,
            count,
        };
        let (mut size, mut sum) = (table, table);
        for n in 0..count {
            let [key, _, end] = node.bounds(n)?;
            size = size.max(end);
            sum += end - key;
        }
        // Items that overlap could make a small file say more than any reader can read.
        require(!is_leaf || sum <= size)?;
        let Some(whole) = bytes.get(..size) else {
            return Some(Err(size));
        };
        node.bytes = whole;
        Some(Ok(node))
    }

    pub fn size(&self) -> usize {
        self.bytes.len()
    }

    /// Where the element's key begins, where its value begins, and where that ends.
    fn bounds(&self, n: usize) -> Option<[usize; 3]> {
        let element = ROW * (1 + n);
        let field = |at: usize| usize::try_from(u32_at(self.bytes, element + at)?).ok();
        let [distance, key_size, value_size] = if self.is_leaf {
            [field(4)?, field(8)?, field(12)?]
        } else {
            [field(0)?, field(4)?, 0]
        };
        let key = element.checked_add(distance)?;
        let value = key.checked_add(key_size)?;
        Some([key, value, value.checked_add(value_size)?])
    }

    pub fn key(&self, n: usize) -> Option<&'a [u8]> {
        let [key, value, _] = self.bounds(n)?;
        self.bytes.get(key..value)
    }

    pub fn child(&self, n: usize) -> Option<u64> {
        u64_at(self.bytes, ROW * (1 + n) + 8)
    }

    pub fn item(&self, n: usize) -> Option<Item<'a>> {
        let [key, value, end] = self.bounds(n)?;
        Some(Item {
            key: self.bytes.get(key..value)?,
            value: self.bytes.get(value..end)?,
            is_bucket: u32_at(self.bytes, ROW * (1 + n))? & 1 == 1,
        })
    }
}
