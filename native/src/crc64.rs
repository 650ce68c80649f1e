//! CRC-64/XZ, the checksum of hashicorp/raft's snapshots.

use napi_derive::napi;

#[napi]
#[derive(Default)]
pub struct Crc64 {
    digest: crc64fast::Digest,
}

#[napi]
impl Crc64 {
    #[napi(constructor)]
    pub fn new() -> Self {
        Self::default()
    }

    #[napi]
    pub fn add(&mut self, bytes: &[u8]) {
        self.digest.write(bytes);
    }

    #[napi]
    pub fn hex(&self) -> String {
        format!("{:016x}", self.digest.sum64())
    }
}
