// SPDX-License-Identifier: Apache-2.0
//! Random writes and ranges, compared with an ordered map.

use std::collections::BTreeMap;
use std::ops::{Bound, RangeBounds};

use fastrand::Rng;
use firn::{Iter, Keyspace, Options, Prefix};

use crate::in_memory;

type Model = BTreeMap<Vec<u8>, Vec<u8>>;
type Bounds = (Bound<Vec<u8>>, Bound<Vec<u8>>);

/// Short keys of the bytes at which successors and prefixes are special.
fn key(random: &mut Rng) -> Vec<u8> {
    Vec::from_iter((0..random.usize(..4)).map(|_| [0, 1, 254, 255][random.usize(..4)]))
}

fn bounds(random: &mut Rng) -> Bounds {
    let mut bound = || match random.u8(..5) {
        0 => Bound::Unbounded,
        1 | 2 => Bound::Included(key(random)),
        _ => Bound::Excluded(key(random)),
    };
    (bound(), bound())
}

/// Takes entries from both ends in random order.
fn compare<Source>(
    mut entries: Iter<'_, Source>,
    model: &Model,
    contains: impl Fn(&Vec<u8>) -> bool,
    random: &mut Rng,
) {
    let mut expected = model.clone().into_iter().filter(|(key, _)| contains(key));
    loop {
        let n = random.usize(..4);
        let (found, expected) = match random.u8(..41) {
            0..16 => (entries.next(), expected.next()),
            16..32 => (entries.next_back(), expected.next_back()),
            32..36 => (entries.nth(n), expected.nth(n)),
            36..40 => (entries.nth_back(n), expected.nth_back(n)),
            _ => return assert_eq!(Iter::last(entries).transpose().unwrap(), expected.next_back()),
        };
        assert_eq!(found.transpose().unwrap(), expected);
        if expected.is_none() {
            return assert!(entries.next().is_none() && entries.next_back().is_none());
        }
    }
}

#[test]
fn ranges_of_keyspaces_snapshots_and_transactions_match_a_map() {
    let db = in_memory(Options::new());
    let random = &mut Rng::with_seed(1);
    for keyspace in [&*db, &db.keyspace("other").unwrap()] {
        compare_with_a_map(keyspace, random, || db.flush().unwrap());
    }
}

pub fn compare_with_a_map(keyspace: &Keyspace, random: &mut Rng, flush: impl Fn()) {
    let mut model = Model::new();
    for round in 0..150_u8 {
        let (snapshot, before) = (keyspace.snapshot(), model.clone());
        let transaction = keyspace.begin();
        for _ in 0..8 {
            let key = key(random);
            transaction.put(&key, [round]);
            model.insert(key, vec![round]);
        }
        let range = bounds(random);
        compare(transaction.range(range.clone()), &model, |key| range.contains(key), random);
        let keys = [key(random), key(random), key(random)];
        let values = keys.each_ref().map(|key| model.get(key).cloned());
        assert_eq!(transaction.multi_get(keys).unwrap(), values);
        transaction.commit().unwrap();

        let range = bounds(random);
        match keyspace.delete_range(range.clone()) {
            Ok(()) => model.retain(|key, _| !range.contains(key)),
            Err(_) => assert!(!model.keys().any(|key| range.contains(key))),
        }
        if round % 16 == 0 {
            flush();
        }
        let (range, prefix) = (bounds(random), key(random));
        compare(keyspace.range(range.clone()), &model, |key| range.contains(key), random);
        compare(snapshot.range(range.clone()), &before, |key| range.contains(key), random);
        compare(keyspace.range(Prefix(&prefix)), &model, |key| key.starts_with(&prefix), random);
        let keys = [key(random), key(random), key(random)];
        let values = keys.each_ref().map(|key| before.get(key).cloned());
        assert_eq!(snapshot.multi_get(keys).unwrap(), values);
        let mut cursor = keyspace.cursor(..);
        let floor = model.range(..=prefix.clone()).next_back().map(|(k, v)| (&k[..], &v[..]));
        assert_eq!(cursor.seek_for_prev(&prefix).unwrap(), floor);
    }
}
