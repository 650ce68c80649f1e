//! Reads the children of a branch. Each page may be read once, so the work and the memory that any
//! file can cause are bounded by its size.

use std::fs::File;
use std::os::fd::AsRawFd;
use std::os::unix::fs::FileExt;

use super::meta::Meta;
use super::node::{Node, extent};
use super::require;

/// bbolt does not split a leaf of up to four items, however large they are.
const LARGEST_NODE: u64 = 320 << 20;
/// One read fetches at most this much beyond its first child.
const LONGEST_RUN: u64 = 512 << 10;
/// Reading this many unwanted pages costs less than another read.
const WIDEST_GAP: u64 = 4;
const LARGEST_GUESS: u64 = 16;
/// Deeper in the file, each read fetches one page, so that all windows stay within a few megabytes.
const WINDOWS_READING_AHEAD: u32 = 12;

pub struct Pages {
    pub file: File,
    pub page_size: u64,
    pub count: u64,
    /// One bit for each page.
    reached: Vec<u64>,
    /// The pages of the last node, which the next is expected to have too.
    guess: u64,
    open_windows: u32,
    spare: Vec<Vec<u8>>,
}

/// The consecutive pages that were read last for one branch.
pub struct Window {
    memory: Vec<u8>,
    first: u64,
    filled: usize,
    has_requested: bool,
}

/// Refuses where a plain allocation would abort the process.
pub fn grow<Item: Default + Clone>(items: &mut Vec<Item>, length: usize) -> Option<()> {
    if let Some(missing) = length.checked_sub(items.len()) {
        items.try_reserve_exact(missing).ok()?;
        items.resize(length, Item::default());
    }
    Some(())
}

/// False also on a file system that cannot read without waiting.
fn read_cached(file: &File, part: &mut [u8], position: i64) -> bool {
    let vector = libc::iovec {
        iov_base: part.as_mut_ptr().cast(),
        iov_len: part.len(),
    };
    // SAFETY: the vector is `part`, which outlives the call.
    let got = unsafe { libc::preadv2(file.as_raw_fd(), &vector, 1, position, libc::RWF_NOWAIT) };
    usize::try_from(got) == Ok(part.len())
}

fn request(file: &File, position: i64, bytes: usize) {
    let (fd, bytes) = (file.as_raw_fd(), bytes as i64);
    // SAFETY: it is only advice, and touches no memory of this process.
    unsafe { libc::posix_fadvise(fd, position, bytes, libc::POSIX_FADV_WILLNEED) };
}

impl Pages {
    pub fn new(file: File, meta: &Meta) -> Option<Self> {
        let count = meta.end.min(file.metadata().ok()?.len() / meta.page_size);
        let mut reached = Vec::new();
        grow(&mut reached, count.div_ceil(64).try_into().ok()?)?;
        let page_size = meta.page_size;
        Some(Self {
            file,
            page_size,
            count,
            reached,
            guess: 1,
            open_windows: 0,
            spare: Vec::new(),
        })
    }

    pub fn open_window(&mut self) -> Window {
        self.open_windows += 1;
        let memory = self.spare.pop().unwrap_or_default();
        Window {
            memory,
            first: 0,
            filled: 0,
            has_requested: false,
        }
    }

    pub fn close_window(&mut self, window: Window) {
        self.open_windows -= 1;
        if window.memory.len() as u64 <= 8 * LONGEST_RUN {
            self.spare.push(window.memory);
        }
    }

    /// Reads the first of the `wanted` pages, and those after it that lie close by.
    pub fn node<'w>(&mut self, window: &'w mut Window, wanted: &[u64]) -> Option<Node<'w>> {
        let page = *wanted.first()?;
        require((2..self.count).contains(&page))?;
        let pages_there = window.filled as u64 / self.page_size;
        if !(window.first..window.first + pages_there).contains(&page) {
            self.read_run(window, wanted)?;
        }
        let mut start = ((page - window.first) * self.page_size) as usize;
        let (named, pages) = extent(window.memory.get(start..)?)?;
        require(named == page && pages <= self.count - page)?;
        self.reach(page, pages)?;
        self.guess = pages.min(LARGEST_GUESS);
        let limit = LARGEST_NODE.min(pages * self.page_size) as usize;
        // The rest of a long node takes one more read for its table, and one for its items.
        let size = loop {
            match Node::parse(window.memory.get(start..window.filled)?)? {
                Ok(node) => break node.size(),
                Err(size) => {
                    require(size <= limit)?;
                    self.read(window, page, size)?;
                    start = 0;
                }
            }
        };
        require(size <= limit)?;
        Node::parse(window.memory.get(start..start + size)?)?.ok()
    }

    pub fn reached_count(&self) -> u64 {
        let ones = |word: &u64| u64::from(word.count_ones());
        self.reached.iter().map(ones).sum()
    }

    pub fn reach(&mut self, first: u64, pages: u64) -> Option<()> {
        require(first.checked_add(pages)? <= self.count)?;
        for page in first..first + pages {
            let (word, bit) = (
                self.reached.get_mut((page / 64) as usize)?,
                1 << (page % 64),
            );
            require(*word & bit == 0)?;
            *word |= bit;
        }
        Some(())
    }

    /// How many of the `wanted` pages one read fetches, and its bytes.
    fn run(&self, wanted: &[u64]) -> Option<(usize, usize)> {
        let first = *wanted.first().filter(|page| **page < self.count)?;
        if self.open_windows > WINDOWS_READING_AHEAD {
            return Some((1, self.page_size as usize));
        }
        let limit = self.count.min(first + LONGEST_RUN / self.page_size);
        let follows = |pair: &&[u64]| {
            pair[0] < pair[1] && pair[1] < limit && pair[1] - pair[0] <= self.guess + WIDEST_GAP
        };
        let last = wanted.windows(2).take_while(follows).count();
        let end = self.count.min(wanted[last] + self.guess);
        Some((last + 1, ((end - first) * self.page_size) as usize))
    }

    /// At the first miss of the cache, the disk gets the requests for all further children.
    fn read_run(&self, window: &mut Window, wanted: &[u64]) -> Option<()> {
        let (first, (_, bytes)) = (*wanted.first()?, self.run(wanted)?);
        if !window.has_requested && wanted.len() > 1 {
            let position = (first * self.page_size) as i64;
            if read_cached(&self.file, window.make_room(first, bytes)?, position) {
                return Some(());
            }
            window.has_requested = true;
            self.request(wanted);
        }
        self.read(window, first, bytes)
    }

    /// Lets the disk begin to read these pages.
    fn request(&self, mut wanted: &[u64]) {
        while let Some((children, bytes)) = self.run(wanted) {
            request(&self.file, (wanted[0] * self.page_size) as i64, bytes);
            wanted = &wanted[children..];
        }
    }

    fn read(&self, window: &mut Window, first: u64, bytes: usize) -> Option<()> {
        let target = window.make_room(first, bytes)?;
        self.file.read_exact_at(target, first * self.page_size).ok()
    }
}

impl Window {
    fn make_room(&mut self, first: u64, bytes: usize) -> Option<&mut [u8]> {
        if self.memory.len() < bytes {
            // Growing it would hold the old bytes and the new ones at once.
            self.memory = Vec::new();
        }
        grow(&mut self.memory, bytes)?;
        (self.first, self.filled) = (first, bytes);
        self.memory.get_mut(..bytes)
    }
}
