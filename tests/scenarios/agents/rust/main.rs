// SPDX-License-Identifier: Apache-2.0
//! The scenarios' agent for Rust. `../../agent.py` defines the protocol.

use std::ops::{Bound, Deref};
use std::time::{Duration, SystemTime, UNIX_EPOCH};
use std::{io, str, thread};

use firn::{
    Archive, ArchiveKey, Batch, ChangeOptions, Cursor, Database, Durability, FilterVerdict, OldKey,
    Operation, Options, Reader, Resources, Snapshot, Transaction, WriteOptions, WriteOutcome,
};

type Words = Vec<Option<Vec<u8>>>;
type Result<T> = std::result::Result<T, Box<dyn std::error::Error>>;

struct Request(Words);

impl Request {
    fn read() -> Option<Self> {
        let decode = |hex: &str| {
            let byte = |at| u8::from_str_radix(&hex[at..at + 2], 16).unwrap();
            (0..hex.len()).step_by(2).map(byte).collect()
        };
        let line = io::stdin().lines().next()?.unwrap();
        Some(Self(line.split(' ').map(|word| word.strip_prefix('x').map(decode)).collect()))
    }

    fn bytes(&self, index: usize) -> &[u8] {
        self.0[index].as_ref().unwrap()
    }

    fn text(&self, index: usize) -> &str {
        str::from_utf8(self.bytes(index)).unwrap()
    }

    fn range(&self) -> (Bound<&[u8]>, Bound<&[u8]>) {
        (
            Bound::Included(self.bytes(3)),
            self.0[4].as_deref().map_or(Bound::Unbounded, Bound::Excluded),
        )
    }
}

impl Drop for Request {
    fn drop(&mut self) {
        self.0.iter_mut().flatten().for_each(|word| word.fill(b'?'));
    }
}

fn word(text: impl ToString) -> Option<Vec<u8>> {
    Some(text.to_string().into())
}

fn milliseconds(time: Option<SystemTime>) -> Option<Vec<u8>> {
    word(time.unwrap_or(UNIX_EPOCH).duration_since(UNIX_EPOCH).unwrap().as_millis())
}

fn reply(status: &str, words: Words) {
    for word in [word(status)].into_iter().chain(words) {
        print!(" {}", if word.is_some() { 'x' } else { '-' });
        word.iter().flatten().for_each(|byte| print!("{byte:02x}"));
    }
    println!();
}

// Keyspaces, snapshots, batches and transactions have the same methods, but share no trait.
macro_rules! read_keys {
    ($source:expr, $request:ident) => {
        match $request.text(0) {
            "get" => vec![$source.get($request.bytes(3))?],
            "multi_get" => $source.multi_get($request.0[3..].iter().flatten())?,
            _ => scan($source.cursor($request.range()), $request.text(5) == "reverse")?,
        }
    };
}

macro_rules! write_key {
    ($writer:expr, $request:ident) => {
        match $request.text(0) {
            "delete" => $writer.delete($request.bytes(3)),
            "delete_range" => $writer.delete_range($request.range()),
            "add" => $writer.add($request.bytes(3), $request.text(4).parse()?),
            "append" => $writer.append($request.bytes(3), $request.bytes(4)),
            _ => $writer.put($request.bytes(3), $request.bytes(4)),
        }
    };
}

fn scan<Source>(mut cursor: Cursor<'_, Source>, reverse: bool) -> Result<Words> {
    let mut rows = Words::new();
    while let Some((key, value)) = if reverse { cursor.move_prev()? } else { cursor.move_next()? } {
        rows.extend([Some(key.to_vec()), Some(value.to_vec())]);
        rows.push(milliseconds(cursor.expires()));
    }
    Ok(rows)
}

fn count_to_goal(db: &Database) -> firn::Result<()> {
    let number = |value: Option<Vec<u8>>| str::from_utf8(&value.unwrap()).unwrap().parse().unwrap();
    let increment = |transaction: &Transaction<'_>| {
        let counter: u64 = number(transaction.get("counter")?);
        let is_below = counter < number(transaction.get("goal")?);
        if is_below {
            transaction.put("counter", (counter + 1).to_string());
        }
        Ok(is_below)
    };
    while db.transact(increment)? {
        db.add("sum", 1)?;
    }
    Ok(())
}

fn changes(db: &Database, sequence: u64) -> Result<Words> {
    let mut words = Words::new();
    for change in db.changes_since(sequence)? {
        let change = change?;
        let (kind, value) = match change.operation {
            Operation::Put { value, .. } => ("put", Some(value)),
            Operation::Delete => ("delete", word("")),
            Operation::DeleteRange { upper, .. } => ("delete_range", upper),
            Operation::Add(number) => ("add", word(number)),
            Operation::Append(bytes) => ("append", Some(bytes)),
            _ => ("merge", None),
        };
        words.extend([word(change.sequence), word(kind), word(change.keyspace), Some(change.key)]);
        words.extend([value, word(u8::from(change.ends_batch))]);
        words.extend([change.expires, change.write_time].map(milliseconds));
    }
    Ok(words)
}

fn watch(db: &Database, sequence: u64, options: &ChangeOptions) -> Result<Words> {
    let mut values = Words::new();
    for change in db.changes_since_with(sequence, options)? {
        match change?.operation {
            Operation::Put { value, .. } if !value.is_empty() => values.push(Some(value)),
            _ => break,
        }
    }
    Ok(values)
}

fn open(location: &str, variant: &str) -> Result<Box<dyn Deref<Target = Database>>> {
    let options = Options::new();
    let options = match variant {
        "reader" => return Ok(Box::new(Reader::open(location)?)),
        "read_only" => options.read_only(true),
        "changes" => options.change_retention(Duration::from_hours(1)),
        "resources" => options.resources(&Resources::new(64 << 20, 0)),
        "callbacks" => options
            .merge_operator("", |_, _, operand| Ok(operand.to_vec()))
            .compaction_filter(|_, _, value| {
                if value.is_empty() { FilterVerdict::Delete } else { FilterVerdict::Keep }
            }),
        _ => options,
    };
    Ok(Box::new(Box::new(Database::open_with(location, &options)?)))
}

struct Session<'a> {
    db: &'a Database,
    batch: Batch<'a>,
    snapshot: Option<Snapshot<'a>>,
}

impl<'a> Session<'a> {
    fn access(
        &mut self,
        request: &Request,
        transaction: Option<&Transaction<'_>>,
    ) -> Result<Words> {
        let mut options = WriteOptions::new();
        if matches!(request.text(0), "put" | "add" | "append") && request.0[5].is_some() {
            options = options.expire_after(Duration::from_millis(request.text(5).parse()?));
        }
        let keyspace = match request.text(2) {
            "" => self.db.with(options),
            name => self.db.keyspace(name)?.with(options),
        };
        let view = || transaction.unwrap().in_keyspace(&keyspace);
        if matches!(request.text(0), "get" | "multi_get" | "scan") {
            return Ok(match request.text(1) {
                "transaction" => read_keys!(view(), request),
                "snapshot" => {
                    read_keys!(self.snapshot.as_ref().unwrap().in_keyspace(&keyspace), request)
                }
                _ => read_keys!(keyspace, request),
            });
        }
        match request.text(1) {
            "transaction" => write_key!(view(), request),
            "batch" => {
                let mut batch = self.batch.in_keyspace(&keyspace);
                write_key!(batch, request);
            }
            _ => write_key!(keyspace, request)?,
        }
        Ok(vec![])
    }

    fn serve_body(&mut self, transaction: &Transaction<'_>) -> Result<()> {
        reply("attempt", vec![]);
        while let Some(request) = Request::read() {
            match request.text(0) {
                "return" => break,
                "raise" => return Err("gave up".into()),
                _ => reply("ok", self.access(&request, Some(transaction))?),
            }
        }
        Ok(())
    }

    fn execute(&mut self, request: &Request, begun: &mut Option<Transaction<'a>>) -> Result<Words> {
        let db = self.db;
        let first = if request.0.len() > 1 { request.text(1) } else { "" };
        match (request.text(0), first) {
            ("describe", _) => {
                return Ok(vec![word(format!("{db:?} {:?}", db.keyspace("named")?))]);
            }
            ("begin", "batch") => self.batch.clear(),
            ("begin", "transaction") => *begun = Some(db.begin()),
            ("begin", _) => {
                let snapshot = self.snapshot.insert(db.snapshot());
                snapshot.status()?;
                return Ok(vec![word(snapshot.sequence())]);
            }
            ("commit", "batch") => db.write(&self.batch)?,
            ("commit", _) => {
                begun.take().ok_or("a commit has consumed the transaction")?.commit()?
            }
            ("transact", _) => db
                .with(WriteOptions::new().durability(Durability::Disk))
                .try_transact(|transaction| self.serve_body(transaction))?,
            ("count", count) => thread::scope(|scope| {
                let start = |_: u32| scope.spawn(|| count_to_goal(db));
                let workers: Vec<_> = (0..count.parse().unwrap()).map(start).collect();
                workers.into_iter().try_for_each(|worker| worker.join().unwrap())
            })?,
            ("changes", sequence) => return changes(db, sequence.parse()?),
            ("watch", sequence) => {
                let wait = Duration::from_millis(request.text(3).parse()?);
                let options = ChangeOptions::new().prefix(request.text(2)).wait(wait);
                return watch(db, sequence.parse()?, &options);
            }
            ("settle", write_id) => {
                return Ok(vec![word(match db.settle(write_id)? {
                    WriteOutcome::Applied => "applied",
                    WriteOutcome::NeverApplied => "never applied",
                    _ => "forgotten",
                })]);
            }
            ("keyspaces", _) => return Ok(db.keyspaces()?.iter().map(word).collect()),
            ("drop_keyspace", name) => db.drop_keyspace(name)?,
            ("checkpoint", path) => db.checkpoint(path)?,
            ("backup", path) => _ = db.backup(path)?,
            ("compact", _) => db.compact_range(..)?,
            ("verify", _) => _ = db.verify()?,
            ("merge", key) => db.merge(key, request.bytes(2))?,
            ("bulk_load", _) => {
                let mut load = db.bulk_load()?;
                for at in (1..request.0.len()).step_by(2) {
                    load.put(request.bytes(at), request.bytes(at + 1))?;
                }
                load.finish()?;
            }
            _ => return self.access(request, begun.as_ref()),
        }
        Ok(vec![])
    }
}

fn report(result: Result<Words>) {
    match result {
        Ok(words) => reply("ok", words),
        Err(error) => {
            let cause = error.downcast_ref::<firn::Error>();
            let kind = cause.and_then(|cause| word(format!("{:?}", cause.kind())));
            let write_id = cause.and_then(firn::Error::write_id).and_then(word);
            reply("error", vec![kind, word(format!("{error} {error:?}")), write_id]);
        }
    }
}

/// Replies to "open" and to all requests before "close".
fn serve_database(db: &Database) {
    reply("ok", vec![]);
    let mut session = Session { db, batch: Batch::new(), snapshot: None };
    let mut begun = None;
    while let Some(request) = Request::read().filter(|request| request.text(0) != "close") {
        report(session.execute(&request, &mut begun));
    }
}

fn execute_without_database(request: &Request) -> Result<Words> {
    match request.text(0) {
        "open" => serve_database(&*open(request.text(1), request.text(2))?),
        "close" => {}
        "tuple_key" => {
            let number: i64 = request.text(2).parse()?;
            return Ok(vec![Some(firn::tuple_key((request.text(1), number)))]);
        }
        "rotate_key" => {
            let key = |index| <[u8; 32]>::try_from(request.bytes(index)).map(ArchiveKey::from);
            Archive::open(request.text(1))?.rotate_key(&key(2)?, &key(3)?, OldKey::Revoke)?;
        }
        command => panic!("{command} needs an open database"),
    }
    Ok(vec![])
}

fn main() {
    while let Some(request) = Request::read() {
        report(execute_without_database(&request));
    }
}
