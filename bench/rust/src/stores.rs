// SPDX-License-Identifier: Apache-2.0
//! Each crate with its default options, and its cheapest way to read. In all three, an acknowledged
//! write has reached the operating system, and so survives a crash of the process.

use std::path::Path;

use crate::Result;

pub trait Store: Sized {
    fn open(path: &Path) -> Result<Self>;
    fn put(&self, key: &[u8], value: &[u8]) -> Result<()>;
    fn put_synced(&self, key: &[u8], value: &[u8]) -> Result<()>;
    /// Returns the size of the value.
    fn get(&self, key: &[u8]) -> Result<Option<usize>>;
    /// Returns the total size of up to `count` values, starting at `key`.
    fn scan(&self, key: &[u8], count: usize) -> Result<usize>;
}

pub struct Firn {
    database: firn::Database,
    synced: firn::Keyspace,
}

impl Store for Firn {
    fn open(path: &Path) -> Result<Self> {
        // The rivals sync only the writes that ask for it.
        let options = firn::Options::new().durability(firn::Durability::Process);
        let database = firn::Database::open_with(path, &options)?;
        let synced = database.with(firn::WriteOptions::new().durability(firn::Durability::Disk));
        Ok(Self { database, synced })
    }

    fn put(&self, key: &[u8], value: &[u8]) -> Result<()> {
        Ok(self.database.put(key, value)?)
    }

    fn put_synced(&self, key: &[u8], value: &[u8]) -> Result<()> {
        Ok(self.synced.put(key, value)?)
    }

    fn get(&self, key: &[u8]) -> Result<Option<usize>> {
        Ok(self.database.get_pinned(key)?.map(|value| value.len()))
    }

    fn scan(&self, key: &[u8], count: usize) -> Result<usize> {
        let (mut cursor, mut bytes) = (self.database.cursor(key..), 0);
        for _ in 0..count {
            let Some((_, value)) = cursor.move_next()? else { break };
            bytes += value.len();
        }
        Ok(bytes)
    }
}

#[cfg(feature = "rivals")]
impl Store for rocksdb::DB {
    fn open(path: &Path) -> Result<Self> {
        Ok(Self::open_default(path)?)
    }

    fn put(&self, key: &[u8], value: &[u8]) -> Result<()> {
        Ok(self.put(key, value)?)
    }

    fn put_synced(&self, key: &[u8], value: &[u8]) -> Result<()> {
        let mut options = rocksdb::WriteOptions::new();
        options.set_sync(true);
        Ok(self.put_opt(key, value, &options)?)
    }

    fn get(&self, key: &[u8]) -> Result<Option<usize>> {
        Ok(self.get_pinned(key)?.map(|value| value.len()))
    }

    fn scan(&self, key: &[u8], count: usize) -> Result<usize> {
        let (mut cursor, mut bytes) = (self.raw_iterator(), 0);
        cursor.seek(key);
        for _ in 0..count {
            let Some(value) = cursor.value() else { break };
            bytes += value.len();
            cursor.next();
        }
        cursor.status()?;
        Ok(bytes)
    }
}

#[cfg(feature = "rivals")]
pub struct Fjall {
    keyspace: fjall::Keyspace,
    database: fjall::Database,
}

#[cfg(feature = "rivals")]
impl Store for Fjall {
    fn open(path: &Path) -> Result<Self> {
        let database = fjall::Database::builder(path).open()?;
        let keyspace = database.keyspace("default", fjall::KeyspaceCreateOptions::default)?;
        Ok(Self { keyspace, database })
    }

    fn put(&self, key: &[u8], value: &[u8]) -> Result<()> {
        Ok(self.keyspace.insert(key, value)?)
    }

    fn put_synced(&self, key: &[u8], value: &[u8]) -> Result<()> {
        self.keyspace.insert(key, value)?;
        Ok(self.database.persist(fjall::PersistMode::SyncData)?)
    }

    fn get(&self, key: &[u8]) -> Result<Option<usize>> {
        Ok(self.keyspace.get(key)?.map(|value| value.len()))
    }

    fn scan(&self, key: &[u8], count: usize) -> Result<usize> {
        self.keyspace.range(key..).take(count).map(|entry| Ok(entry.value()?.len())).sum()
    }
}
