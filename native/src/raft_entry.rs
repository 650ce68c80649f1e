//! One entry of hashicorp/raft in its three forms: canonical, raft-boltdb's and raft-wal's. The
//! layouts are described in storage/families/hashicorp/: log-payload.ts and each entry-codec.ts.

use std::io::Write;

use crate::records::HEADER_BYTES;

const DATA: u8 = 2;
const PAYLOAD_HEADER_BYTES: usize = 20;
/// Go counts seconds from the year 1, which is so long before 1970.
const YEAR_ONE: i64 = 62_135_596_800;
const NIL: u8 = 0xc0;

/// Seconds since 1970, and nanoseconds.
type Time = (i64, u32);
/// It means that no time is set.
const ZERO_TIME: Time = (-YEAR_ONE, 0);

/// As in storage/time-format.ts.
#[derive(Clone, Copy, PartialEq)]
pub enum TimeFormat {
    Long,
    Short,
    None,
}

pub struct Entry<'a> {
    pub index: u64,
    pub term: u64,
    kind: u8,
    time: Time,
    data: &'a [u8],
    extensions: &'a [u8],
}

/// The bytes that have not been read yet.
struct Reader<'a>(&'a [u8]);

impl<'a> Reader<'a> {
    fn take(&mut self, count: usize) -> Option<&'a [u8]> {
        self.0.split_off(..count)
    }

    /// A big-endian number.
    fn number(&mut self, width: usize) -> Option<u64> {
        let bytes = self.take(width)?.iter();
        Some(bytes.fold(0, |value, byte| value << 8 | u64::from(*byte)))
    }

    fn uvarint(&mut self) -> Option<u64> {
        let mut value = 0;
        for shift in (0..64).step_by(7) {
            let byte = self.number(1)?;
            value |= (byte & 0x7f) << shift;
            if byte < 0x80 {
                return (shift < 63 || byte <= 1).then_some(value);
            }
        }
        None
    }

    fn counted(&mut self) -> Option<&'a [u8]> {
        let length = self.uvarint()?;
        self.take(length.try_into().ok()?)
    }

    fn packed_bytes(&mut self) -> Option<&'a [u8]> {
        let length = match self.number(1)? {
            tag @ 0xa0..0xc0 => tag - 0xa0,
            tag @ 0xd9..=0xdb => self.number(1 << (tag - 0xd9))?,
            tag @ 0xc4..=0xc6 => self.number(1 << (tag - 0xc4))?,
            0xc0 => 0,
            _ => return None,
        };
        self.take(length as usize)
    }

    fn packed_number(&mut self) -> Option<u64> {
        match self.number(1)? {
            tag @ ..0x80 => Some(tag),
            0xd0..=0xd3 if *self.0.first()? >= 0x80 => None,
            tag @ 0xcc..=0xd3 => self.number(1 << ((tag - 0xcc) & 3)),
            _ => None,
        }
    }
}

fn go_time(bytes: &[u8]) -> Option<Time> {
    let mut reader = Reader(bytes);
    if !matches!((reader.number(1)?, bytes.len()), (1, 15) | (2, 16)) {
        return None;
    }
    let seconds = (reader.number(8)? as i64).wrapping_sub(YEAR_ONE);
    Some((seconds, reader.number(4)? as u32))
}

fn packed_time(bytes: &[u8]) -> Option<Time> {
    let mut reader = Reader(bytes);
    match bytes.len() {
        0 => Some(ZERO_TIME),
        4 | 8 => {
            let both = reader.number(bytes.len())?;
            Some(((both & ((1 << 34) - 1)) as i64, (both >> 34) as u32))
        }
        12 => {
            let nanoseconds = reader.number(4)? as u32;
            Some((reader.number(8)? as i64, nanoseconds))
        }
        _ => go_time(bytes),
    }
}

impl<'a> Entry<'a> {
    /// From an item of raft-boltdb's bucket: its key, followed by its value.
    pub fn from_boltdb(item: &'a [u8]) -> Option<Self> {
        let mut reader = Reader(item);
        let key = reader.number(8)?;
        let (mut index, mut term, mut kind) = (None, None, None);
        let (mut time, mut data, mut extensions) = (None, None, None);
        let header @ 0x84..=0x86 = reader.number(1)? else {
            return None;
        };
        for _ in 0x80..header {
            let is_repeated = match reader.packed_bytes()? {
                b"AppendedAt" => time.replace(packed_time(reader.packed_bytes()?)?).is_some(),
                b"Data" => data.replace(reader.packed_bytes()?).is_some(),
                b"Extensions" => extensions.replace(reader.packed_bytes()?).is_some(),
                b"Index" => index.replace(reader.packed_number()?).is_some(),
                b"Term" => term.replace(reader.packed_number()?).is_some(),
                b"Type" => kind.replace(reader.packed_number()?).is_some(),
                _ => return None,
            };
            if is_repeated {
                return None;
            }
        }
        let entry = Self {
            index: index?,
            term: term?,
            kind: kind?.try_into().ok()?,
            time: time.unwrap_or(ZERO_TIME),
            data: data?,
            extensions: extensions.unwrap_or_default(),
        };
        (reader.0.is_empty() && entry.index == key && entry.is_valid()).then_some(entry)
    }

    /// From the payload of raft-wal's frame.
    pub fn from_wal(payload: &'a [u8]) -> Option<Self> {
        let mut reader = Reader(payload);
        let entry = Self {
            index: reader.uvarint()?,
            term: reader.uvarint()?,
            kind: reader.uvarint()?.try_into().ok()?,
            data: reader.counted()?,
            extensions: reader.counted()?,
            time: go_time(reader.0)?,
        };
        entry.is_valid().then_some(entry)
    }

    /// From an entry that `payloadProblem` has accepted.
    pub fn from_canonical(bytes: &'a [u8]) -> Option<Self> {
        let mut reader = Reader(bytes);
        let (term, _, index) = (reader.number(8)?, reader.take(8)?, reader.number(8)?);
        let &[_, kind, flags, _] = reader.take(4)? else {
            return None;
        };
        let length = reader.number(4)? as usize;
        let time = (reader.number(8)? as i64, reader.number(4)? as u32);
        Some(Self {
            index,
            term,
            kind,
            time: if flags & 1 == 0 { ZERO_TIME } else { time },
            extensions: reader.take(length)?,
            data: reader.0,
        })
    }

    fn is_valid(&self) -> bool {
        self.time.1 < 1_000_000_000 && self.term < 1 << 63
    }

    /// Writes nothing unless all of it fits.
    pub fn write_canonical(&self, out: &mut &mut [u8]) -> Option<()> {
        let length = PAYLOAD_HEADER_BYTES + self.extensions.len() + self.data.len();
        if HEADER_BYTES + length > out.len() {
            return None;
        }
        let has_time = self.time != ZERO_TIME;
        let (seconds, nanoseconds) = if has_time { self.time } else { (0, 0) };
        let flags = u8::from(has_time)
            | u8::from(!self.extensions.is_empty()) << 1
            | u8::from(!self.data.is_empty()) << 2;
        put(out, &self.term.to_be_bytes())?;
        put(out, &[DATA, 0, 0, 0])?;
        put(out, &(length as u32).to_be_bytes())?;
        put(out, &self.index.to_be_bytes())?;
        put(out, &[1, self.kind, flags, 0])?;
        put(out, &(self.extensions.len() as u32).to_be_bytes())?;
        put(out, &seconds.to_be_bytes())?;
        put(out, &nanoseconds.to_be_bytes())?;
        put(out, self.extensions)?;
        put(out, self.data)
    }

    pub fn write_wal(&self, out: &mut &mut [u8]) -> Option<()> {
        for number in [self.index, self.term, self.kind.into()] {
            put_uvarint(out, number)?;
        }
        for bytes in [self.data, self.extensions] {
            put_uvarint(out, bytes.len() as u64)?;
            put(out, bytes)?;
        }
        put(out, &self.go_time())
    }

    /// Writes the key, followed by the value.
    pub fn write_boltdb(&self, out: &mut &mut [u8], format: TimeFormat) -> Option<()> {
        put(out, &self.index.to_be_bytes())?;
        if format == TimeFormat::None && self.time == ZERO_TIME {
            put(out, b"\x85")?;
        } else {
            put(out, b"\x86\xaaAppendedAt")?;
            match format {
                TimeFormat::Short => self.write_short_time(out)?,
                _ => put_packed_bytes(out, &self.go_time())?,
            }
        }
        put(out, b"\xa4Data")?;
        put_packed_bytes(out, self.data)?;
        put(out, b"\xaaExtensions")?;
        put_packed_bytes(out, self.extensions)?;
        put(out, b"\xa5Index")?;
        put_packed_number(out, self.index)?;
        put(out, b"\xa4Term")?;
        put_packed_number(out, self.term)?;
        put(out, b"\xa4Type")?;
        put_packed_number(out, self.kind.into())
    }

    fn write_short_time(&self, out: &mut &mut [u8]) -> Option<()> {
        let (seconds, nanoseconds) = (self.time.0 as u64, self.time.1);
        if self.time == ZERO_TIME {
            return put(out, &[NIL]);
        }
        if seconds >> 34 != 0 {
            put(out, &[0xa0 + 12])?;
            put(out, &nanoseconds.to_be_bytes())?;
            return put(out, &seconds.to_be_bytes());
        }
        let both = u64::from(nanoseconds) << 34 | seconds;
        let skipped = if both >> 32 == 0 { 4 } else { 0 };
        put_packed_bytes(out, &both.to_be_bytes()[skipped..])
    }

    /// In UTC.
    fn go_time(&self) -> [u8; 15] {
        let mut bytes = [0xff; 15];
        bytes[0] = 1;
        bytes[1..9].copy_from_slice(&self.time.0.wrapping_add(YEAR_ONE).to_be_bytes());
        bytes[9..13].copy_from_slice(&self.time.1.to_be_bytes());
        bytes
    }
}

fn put(out: &mut &mut [u8], bytes: &[u8]) -> Option<()> {
    out.write_all(bytes).ok()
}

fn put_uvarint(out: &mut &mut [u8], mut number: u64) -> Option<()> {
    while number > 0x7f {
        put(out, &[number as u8 | 0x80])?;
        number >>= 7;
    }
    put(out, &[number as u8])
}

fn put_tagged(out: &mut &mut [u8], tag: u8, number: u64, width: usize) -> Option<()> {
    put(out, &[tag])?;
    put(out, &number.to_be_bytes()[8 - width..])
}

fn put_packed_bytes(out: &mut &mut [u8], bytes: &[u8]) -> Option<()> {
    match bytes.len() as u64 {
        0 => put(out, &[NIL]),
        length @ 1..32 => put(out, &[0xa0 + length as u8]),
        length @ 32..0x1_0000 => put_tagged(out, 0xda, length, 2),
        length => put_tagged(out, 0xdb, length, 4),
    }?;
    put(out, bytes)
}

fn put_packed_number(out: &mut &mut [u8], number: u64) -> Option<()> {
    match number {
        ..0x80 => put(out, &[number as u8]),
        0x80..0x100 => put_tagged(out, 0xcc, number, 1),
        0x100..0x1_0000 => put_tagged(out, 0xcd, number, 2),
        0x1_0000..0x1_0000_0000 => put_tagged(out, 0xce, number, 4),
        _ => put_tagged(out, 0xcf, number, 8),
    }
}
