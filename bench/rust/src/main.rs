// SPDX-License-Identifier: Apache-2.0
//! Compares the crates firn, rocksdb and fjall on JSON records, and prints a Markdown table.
//!
//! usage: firn-bench NEW_FOLDER [RECORDS [ROUNDS]]

mod stores;

use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};
use std::{env, fs, thread};

use fastrand::Rng;
use stores::Store;

type Result<T> = std::result::Result<T, Box<dyn std::error::Error>>;
type Record = (Vec<u8>, Vec<u8>);
type Figures = Vec<(&'static str, f64)>;
type Run = fn(&Path, &[Record]) -> Result<Figures>;

const STORES: &[(&str, Run)] = &[
    ("firn", run::<stores::Firn>),
    #[cfg(feature = "rivals")]
    ("rocksdb", run::<rocksdb::DB>),
    #[cfg(feature = "rivals")]
    ("fjall", run::<stores::Fjall>),
];

/// Returns orders under random keys. Their text draws on a skewed vocabulary, as language does.
fn orders(count: usize) -> Vec<Record> {
    let mut random = Rng::with_seed(1);
    let word = |_| String::from_iter((0..random.usize(3..10)).map(|_| random.lowercase()));
    let words = Vec::from_iter((0..5000).map(word));
    let text = |random: &mut Rng, length: usize| {
        let ranks = (0..length).map(|_| (words.len() as f64).powf(random.f64()) as usize - 1);
        Vec::from_iter(ranks.map(|rank| words[rank].as_str())).join(" ")
    };
    let order = |_| {
        let (id, customer) = (random.u64(..), random.u32(..1_000_000));
        let (created, cents) = (random.u64(1_700_000_000..1_800_000_000), random.u32(100..50_000));
        let status = ["open", "paid", "shipped", "returned"][random.usize(..4)];
        let note_words = random.usize(..40);
        let (street, note) = (text(&mut random, 3), text(&mut random, note_words));
        let value = format!(
            r#"{{"id":"{id:016x}","customer":{customer},"created":{created},"status":"{status}","total":{{"cents":{cents},"currency":"EUR"}},"street":"{street}","note":"{note}"}}"#
        );
        (format!("order:{id:016x}").into(), value.into())
    };
    (0..count).map(order).collect()
}

/// Returns thousands of operations per second.
fn rate(count: usize, operation: impl FnMut(usize) -> Result<()>) -> Result<f64> {
    let start = Instant::now();
    (0..count).try_for_each(operation)?;
    Ok(count as f64 / start.elapsed().as_secs_f64() / 1e3)
}

/// Returns the CPU time of the process, in ticks of 10 ms.
fn cpu_ticks() -> Result<u64> {
    let status = fs::read_to_string("/proc/self/stat")?;
    let (_, fields) = status.rsplit_once(") ").ok_or("/proc/self/stat has no command")?;
    fields.split(' ').skip(11).take(2).map(|ticks| Ok(ticks.parse::<u64>()?)).sum()
}

/// Waits for half a second in which the process is nearly idle, and returns the time before it.
fn settle() -> Result<Duration> {
    let start = Instant::now();
    let mut samples = Vec::new();
    loop {
        let ticks = cpu_ticks()?;
        samples.push((start.elapsed(), ticks));
        match samples.iter().nth_back(10) {
            Some(&(time, earlier)) if ticks - earlier <= 2 => return Ok(time),
            _ => thread::sleep(Duration::from_millis(50)),
        }
    }
}

fn allocated_bytes(path: &Path) -> Result<u64> {
    let metadata = fs::metadata(path)?;
    if !metadata.is_dir() {
        return Ok(metadata.blocks() * 512);
    }
    fs::read_dir(path)?.map(|entry| allocated_bytes(&entry?.path())).sum()
}

fn run<S: Store>(path: &Path, records: &[Record]) -> Result<Figures> {
    let (count, mut random) = (records.len(), Rng::with_seed(2));
    let store = S::open(path)?;
    let put = rate(count, |index| store.put(&records[index].0, &records[index].1))?;
    let settled = 1.0 / (1.0 / put + settle()?.as_secs_f64() * 1e3 / count as f64);
    let mut any = || &records[random.usize(..count)];
    let get = rate(count / 10, |_| {
        let (key, value) = any();
        assert_eq!(store.get(key)?, Some(value.len()));
        Ok(())
    })?;
    let absent = rate(count / 10, |_| {
        assert_eq!(store.get(&[&any().0[..], b"?"].concat())?, None);
        Ok(())
    })?;
    let seek = rate(count / 200, |_| {
        assert!(store.scan(&any().0, 50)? > 0);
        Ok(())
    })?;
    let bytes: usize = records.iter().map(|(_, value)| value.len()).sum();
    let scan = rate(1, |_| {
        assert_eq!(store.scan(b"", usize::MAX)?, bytes);
        Ok(())
    })?;
    let synced =
        rate(count / 1000, |index| store.put_synced(&records[index].0, &records[index].1))?;
    drop(store);
    let megabytes = allocated_bytes(path)? as f64 / 1e6;
    fs::remove_dir_all(path)?;
    Ok(vec![
        ("put (1000/s)", put),
        ("put, with its compactions (1000/s)", settled),
        ("synced put (1000/s)", synced),
        ("get (1000/s)", get),
        ("get of an absent key (1000/s)", absent),
        ("scan of 50 records (1000/s)", seek),
        ("full scan (1000 records/s)", scan * count as f64),
        ("disk space after closing (MB)", megabytes),
    ])
}

fn main() -> Result<()> {
    let mut arguments = env::args().skip(1);
    let usage = "usage: firn-bench NEW_FOLDER [RECORDS [ROUNDS]]";
    let folder = PathBuf::from(arguments.next().ok_or(usage)?);
    let mut number = |default: usize| arguments.next().map_or(Ok(default), |text| text.parse());
    let (records, rounds) = (orders(number(1_000_000)?.max(1000)), number(3)?.max(1));
    let bytes: usize = records.iter().map(|(key, value)| key.len() + value.len()).sum();
    println!("{} records, {} MB, median of {rounds} rounds\n", records.len(), bytes / 1_000_000);

    fs::create_dir(&folder)?;
    let mut results = vec![Vec::new(); STORES.len()];
    for round in 0..rounds {
        for index in (0..STORES.len()).map(|turn| (round + turn) % STORES.len()) {
            let (name, run) = STORES[index];
            let figures = run(&folder.join(name), &records)?;
            eprintln!("{name}: {figures:.1?}");
            results[index].push(figures);
        }
    }
    fs::remove_dir(folder)?;

    println!("| | {} |", Vec::from_iter(STORES.iter().map(|(name, _)| *name)).join(" | "));
    println!("|---|{}", "--:|".repeat(STORES.len()));
    for (row, (name, _)) in results[0][0].iter().enumerate() {
        let medians = results.iter().map(|runs| {
            let mut figures = Vec::from_iter(runs.iter().map(|figures| figures[row].1));
            figures.sort_by(f64::total_cmp);
            format!("{:.1}", figures[rounds / 2])
        });
        println!("| {name} | {} |", Vec::from_iter(medians).join(" | "));
    }
    Ok(())
}
