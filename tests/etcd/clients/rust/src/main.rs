// SPDX-License-Identifier: Apache-2.0
//! Exercises the crate etcd-client: puts, ranges, a transaction, a watch, a lease, a
//! lock. The argument is the server's address.
use etcd_client::{
    Client, Compare, CompareOp, Error, EventType, GetOptions, LockOptions, PutOptions, Txn, TxnOp,
    WatchOptions,
};

#[tokio::main]
async fn main() -> Result<(), Error> {
    let address = std::env::args().nth(1).expect("an address");
    let mut client = Client::connect([address], None).await?;

    client.put("r/1", "one", None).await?;
    client.put("r/2", "two", None).await?;
    let all = client
        .get("r/", Some(GetOptions::new().with_prefix()))
        .await?;
    let values: Vec<&[u8]> = all.kvs().iter().map(|entry| entry.value()).collect();
    assert_eq!(values, [b"one", b"two"]);
    let outcome = client
        .txn(
            Txn::new()
                .when([Compare::value("r/1", CompareOp::Equal, "one")])
                .and_then([TxnOp::put("r/3", "three", None)])
                .or_else([TxnOp::get("r/1", None)]),
        )
        .await?;
    assert!(outcome.succeeded());

    let mut events = client
        .watch("w/", Some(WatchOptions::new().with_prefix()))
        .await?;
    client.put("w/1", "seen", None).await?;
    client.delete("w/1", None).await?;
    let mut seen = Vec::new();
    while seen.len() < 2 {
        let answer = events.message().await?.expect("the watch goes on");
        seen.extend(answer.events().iter().map(|event| event.event_type()));
    }
    assert_eq!(seen, [EventType::Put, EventType::Delete]);

    let lease = client.lease_grant(60, None).await?.id();
    client
        .put("leased", "x", Some(PutOptions::new().with_lease(lease)))
        .await?;
    assert!(client.lease_time_to_live(lease, None).await?.ttl() > 0);
    client.lease_revoke(lease).await?;
    assert_eq!(client.get("leased", None).await?.count(), 0);

    let door = client.lock("door", Some(LockOptions::new())).await?;
    client.unlock(door.key()).await?;
    println!("done");
    Ok(())
}
