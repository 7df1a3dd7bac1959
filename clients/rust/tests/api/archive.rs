// SPDX-License-Identifier: Apache-2.0
use std::path::PathBuf;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};
use std::{fs, thread};

use firn::ErrorKind::*;
use firn::*;

use crate::{MINUTE, failure, join, listed, text};

/// Returns a function that names paths in a temporary folder, and an archive in that folder.
fn new_archive() -> (impl Fn(&str) -> PathBuf, Archive, Options) {
    let folder = tempfile::tempdir().unwrap();
    let archive = Archive::in_directory(folder.path().join("archive")).unwrap();
    let options = Options::new().archive(&archive).fallback_merge_operator(join);
    (move |name: &str| folder.path().join(name), archive, options)
}

#[test]
fn an_archive_restores_and_opens_any_moment() -> Result<()> {
    let (path, archive, options) = new_archive();
    let db = Database::open_with(path("db"), &options.clone().archive_retention(60 * MINUTE))?;
    db.sync_archive(MINUTE)?;
    db.merge("k", "a")?;
    let first = db.snapshot().sequence();
    db.merge("k", "b")?;
    let between = SystemTime::now();
    thread::sleep(Duration::from_millis(5));
    db.merge("k", "c")?;
    db.sync_archive(MINUTE)?;
    let (status, last) = (db.archive_status()?, db.snapshot().sequence());
    assert_eq!((status.archived_sequence, &status.error, status.is_stopped), (last, &None, false));
    assert!(status.write_requests > 0 && status.bytes_uploaded > 0, "{status:?}");
    db.close()?;

    let spans = archive.spans()?;
    let span = spans.last().unwrap();
    assert!(span.first.time <= between && between < span.last.time && span.last.sequence == last);
    let plain = Options::new().fallback_merge_operator(join).background_threads(1);
    for (moment, sequence, value) in [
        (Moment::Sequence(first), first, "a"),
        (Moment::Time(between), first + 1, "a,b"),
        (Moment::Latest, last, "a,b,c"),
    ] {
        assert_eq!(archive.restore_with(path(value), moment, &plain)?.sequence, sequence);
        assert_eq!(text(Database::open_with(path(value), &plain)?.get("k")), value);
        let past = archive.open_at(path(&format!("scratch {value}")), moment, &plain)?;
        assert_eq!((text(past.get("k")), failure(past.put("k", ""))), (value.into(), ReadOnly));
    }
    // A new machine continues the archive.
    assert_eq!(text(Database::open_with(path("new"), &options)?.get("k")), "a,b,c");
    Ok(())
}

#[test]
fn a_local_limit_serves_tables_from_the_archive() -> Result<()> {
    let (path, _, options) = new_archive();
    let value = |key: u64| {
        let mut value = vec![0; 1000];
        fastrand::Rng::with_seed(key).fill(&mut value);
        value
    };
    let options = options.local_bytes_max(1 << 20).memtable_bytes(1 << 20);
    let db = Database::open_with(path("db"), &options)?;
    (0..4000_u64).try_for_each(|key| db.put(key.to_be_bytes(), value(key)))?;
    db.flush()?;
    let start = Instant::now();
    while db.archive_status()?.cold_bytes <= 2_500_000 {
        assert!(start.elapsed() < MINUTE, "{:?}", db.archive_status());
        thread::sleep(Duration::from_millis(10));
    }
    db.close()?;

    let db = Database::open_with(path("new"), &options)?;
    assert_eq!(db.get(1234_u64.to_be_bytes())?, Some(value(1234)));
    let status = db.archive_status()?;
    assert!(status.cold_bytes > 2_500_000 && status.local_bytes <= 1 << 20, "{status:?}");
    assert!(status.read_requests > 0 && status.bytes_downloaded > 0, "{status:?}");
    // An iterator that outlives the database returns right values, or fails.
    let entries = db.range(..).into_owned();
    drop((db, options));
    assert!(
        entries.zip(0..).all(|(entry, key)| entry.ok().is_none_or(|entry| entry.1 == value(key)))
    );
    Ok(())
}

#[test]
fn a_reader_follows_an_archive() -> Result<()> {
    let (path, archive, options) = new_archive();
    let db = Database::open_with(path("db"), &options.archive_interval(Duration::from_millis(10)))?;
    db.put("a", "1")?;
    db.flush()?;
    db.sync_archive(MINUTE)?;
    let cached = Options::new().cache_directory(&path("cache")).cache_bytes(1 << 20);
    let reader = Reader::open_archive(&archive, &cached)?;
    drop(archive);
    db.put("b", "2")?;
    db.sync_archive(MINUTE)?;
    reader.catch_up(MINUTE)?;
    assert_eq!(listed(reader.range(..)), "a=1 b=2");
    assert!(path("cache").is_dir());
    Ok(())
}

#[test]
fn a_failing_store_shows_in_the_status_and_at_close() -> Result<()> {
    let (path, _, options) = new_archive();
    let short = Duration::from_millis(200);
    let db = Database::open_with(path("db"), &options.archive_close_timeout(short))?;
    db.sync_archive(MINUTE)?;
    fs::rename(path("archive"), path("away")).unwrap();
    while fs::write(path("archive"), "not a directory").is_err() {
        _ = fs::remove_dir_all(path("archive")); // An upload has created it again.
    }
    db.put("k", "v")?;
    let mut failures =
        (0..300).map(|_| (failure(db.sync_archive(short)), db.archive_status().unwrap()));
    let (kind, status) = failures.find(|(_, status)| status.error.is_some()).unwrap();
    assert!(kind == Unavailable && !status.lag.is_zero(), "{kind:?} {status:?}");
    assert!(status.error.unwrap().contains("archive"));
    assert_eq!(failure(db.close()), Unavailable);
    Ok(())
}

#[test]
fn missing_moments_and_damage_are_errors() -> Result<()> {
    let (path, archive, options) = new_archive();
    assert_eq!(
        [failure(archive.spans()), failure(archive.restore(path("r"), Moment::Latest))],
        [NotFound; 2]
    );
    let plain = Database::in_memory()?;
    let failures = [
        failure(Archive::in_directory("zero\0byte")),
        failure(plain.sync_archive(MINUTE)),
        failure(plain.archive_status()),
        failure(Database::open_with(path("small"), &options.clone().local_bytes_max(1))),
    ];
    assert_eq!(failures, [InvalidArgument; 4]);

    let db = Database::open_with(path("db"), &options)?;
    db.put("k", "v")?;
    db.close()?;
    for moment in [Moment::Time(UNIX_EPOCH - MINUTE), Moment::Sequence(u64::MAX)] {
        assert_eq!(failure(archive.restore(path("r"), moment)), NotFound, "{moment:?}");
    }
    assert!(archive.restore(path("db"), Moment::Latest).is_err());
    let report = archive.verify()?;
    assert!(report.objects > 0 && report.bytes > report.objects);
    for object in fs::read_dir(path("archive/log")).unwrap() {
        fs::write(object.unwrap().path(), "damaged").unwrap();
    }
    assert_eq!(failure(archive.verify()), Corruption);
    Ok(())
}

#[test]
fn a_url_is_never_taken_for_a_directory() {
    let error = Archive::in_directory("s3://bucket/app").unwrap_err();
    assert!(error.kind() == InvalidArgument && error.to_string().contains("Archive::open"));
    let error = Archive::open("s3://").unwrap_err().to_string();
    let advice = if cfg!(feature = "s3") { "s3://BUCKET/PREFIX" } else { r#"features = ["s3"]"# };
    assert!(error.contains(advice), "{error}");
}

#[cfg(feature = "s3")]
#[test]
fn an_encrypted_archive_opens_only_with_its_keys() -> Result<()> {
    let (path, ..) = new_archive();
    let store = Archive::open(&format!("file://{}", path("archive").display()))?;
    fs::write(path("key"), "07".repeat(32)).unwrap();
    let options = Options::new().archive(&store.encrypted(&ArchiveKey::read(path("key"))?)?);
    let db = Database::open_with(path("db"), &options)?;
    db.put("k", "v")?;
    db.close()?;

    let keys = [7, 8, 9].map(|byte| ArchiveKey::from([byte; 32]));
    let opening = || keys.each_ref().map(|key| store.encrypted(key).unwrap().verify().is_ok());
    assert_eq!((opening(), store.verify().is_ok()), ([true, false, false], false));
    store.rotate_key(&keys[0], &keys[1], OldKey::Keep)?;
    assert_eq!(opening(), [true, true, false]);
    store.rotate_key(&keys[0], &keys[1], OldKey::Revoke)?;
    assert_eq!(opening(), [false, true, false]);
    store.encrypted(&keys[1])?.restore(path("restored"), Moment::Latest)?;
    assert_eq!(text(Database::open(path("restored"))?.get("k")), "v");
    assert_eq!(format!("{:?}", keys[0]), "ArchiveKey(..)");
    Ok(())
}
