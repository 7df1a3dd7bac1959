// SPDX-License-Identifier: Apache-2.0
//! What happens to a cluster's URL where it cannot be used.

use firn::{Database, ErrorKind, Reader, Result};

#[track_caller]
fn assert_refused<T>(call: impl FnOnce(String) -> Result<T>, kind: ErrorKind, advice: &str) {
    let folder = tempfile::tempdir().unwrap();
    let url = format!("firn+unix://ann:secret@{}/socket?timeout=1ms", folder.path().display());
    let error = call(url).err().expect("the call succeeded");
    assert_eq!(error.kind(), kind, "{error}");
    assert!(
        error.to_string().contains(advice) && !format!("{error:?}").contains("secret"),
        "{error}"
    );
}

#[test]
fn open_needs_the_feature_and_a_node() {
    let (kind, advice) = match cfg!(feature = "client") {
        true => (ErrorKind::Unavailable, "unavailable"),
        false => (ErrorKind::Unsupported, "feature \"client\""),
    };
    assert_refused(Database::open, kind, advice);
    assert_refused(Reader::open, kind, advice);
}

#[test]
fn a_refusal_gives_advice_and_no_password() {
    let kind = ErrorKind::InvalidArgument;
    assert_refused(|url| Database::open(url + "\0"), kind, "zero byte");
    assert_refused(Database::destroy, kind, "drop its keyspaces");
    assert_refused(|url| Database::restore("backup", url), kind, "firn load");
    assert_refused(|url| Database::restore(url, "restored"), kind, "firn dump");
}
