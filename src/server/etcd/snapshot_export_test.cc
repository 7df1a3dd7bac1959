// SPDX-License-Identifier: Apache-2.0
//
// tests/etcd checks that etcd restores these files.
#include "server/etcd/snapshot_export.h"

#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "env/testing/memory_file_system.h"
#include "etcd/bolt_reader.h"
#include "etcd/range.h"
#include "replica/state/pod_store_testing.h"
#include "server/etcd/proto_conversion.h"

namespace firn::server::snapshot_export_test {
namespace {

std::unique_ptr<SnapshotExport> BeginExport(PodStore& store) {
  return SnapshotExport::Begin([&store] {
           return EtcdNow{.engine = store.machine().shared_engine(),
                          .state = store.state(),
                          .term = {},
                          .leader = {}};
         })
      .value();
}

std::string ReadRest(SnapshotExport& source) {
  std::string bytes;
  while (!source.is_done()) {
    bytes += source.Next().value();
  }
  return bytes;
}

using Pairs = std::vector<std::pair<std::string, std::string>>;

Pairs BucketOf(const std::string& file, std::string_view name) {
  MemoryFileSystem files;
  files.CreateDirectory("/out").value();
  const std::unique_ptr<AppendableFile> out = files.CreateAppendable("/out/db").value();
  out->Append(file).value();
  out->Close().value();
  Pairs pairs;
  etcd::BoltReader::Open(files.OpenReadable("/out/db").value())
      .value()
      .VisitBucket(name,
                   [&pairs](std::string_view key, std::string_view value) -> Result<void> {
                     pairs.emplace_back(key, value);
                     return {};
                   })
      .value();
  return pairs;
}

using Keys = std::map<std::string, std::string>;  // Serialized mvccpb.KeyValue by key.

Keys KeysOf(PodStore& store) {
  Keys keys;
  etcd::ReadRange(*RowsAt(store.machine().shared_engine(), store.state().sequence), etcd::kAllKeys,
                  {},
                  [&keys](const etcd::KeyValue& kv) {
                    mvccpb::KeyValue proto;
                    FillKey(kv, proto);
                    keys.emplace(kv.key, proto.SerializeAsString());
                  })
      .value();
  return keys;
}

// Applies the bucket's changes up to `revision`, as etcd does when it starts.
Keys Replay(const Pairs& bucket, std::uint64_t revision) {
  Keys keys;
  for (const auto& [name, value] : bucket) {
    if (name >= etcd::BigEndian(revision + 1)) {
      break;
    }
    mvccpb::KeyValue proto;
    EXPECT_TRUE(proto.ParseFromString(value));
    if (name.size() == 18) {
      EXPECT_EQ(keys.erase(proto.key()), 1u);
    } else {
      EXPECT_TRUE(
          name.starts_with(etcd::BigEndian(static_cast<std::uint64_t>(proto.mod_revision()))));
      keys[proto.key()] = value;
    }
  }
  return keys;
}

// Values are empty, inline, in a row of their own or in a blob file.
void WriteAtRandom(PodStore& store, Random& random) {
  const std::string first = "key" + std::to_string(random.Below(30));
  const std::string second = "key" + std::to_string(random.Below(30));
  const std::string value = IncompressibleBytes(random, random.Below(5) * 200);
  etcd::Txn txn;
  if (!random.OneIn(4)) {
    const bool keeps_value = random.OneIn(8);
    txn.success.push_back({etcd::Put{.key = first,
                                     .value = keeps_value ? std::string_view() : value,
                                     .keeps_value = keeps_value}});
  }
  if (random.OneIn(4)) {
    txn.success.push_back({etcd::Delete{.keys = {second, random.OneIn(5) ? "key2" : ""}}});
  }
  store.Run({txn});
}

TEST(SnapshotExport, HoldsEveryRevisionWhileTheStoreChanges) {
  for (std::uint64_t seed = 1; seed <= 6; ++seed) {
    Random random(seed);
    PodStore store(ReplicaOptions());
    store.PutPods(0, 1);
    std::map<std::uint64_t, Keys> revisions;
    for (int step = 0; step < 200; ++step) {
      WriteAtRandom(store, random);
      revisions[store.state().revision] = KeysOf(store);
      if (seed > 2 && random.OneIn(80)) {
        store.CompactHistory();
        revisions.erase(revisions.begin(), std::prev(revisions.end()));
      }
    }
    const std::unique_ptr<SnapshotExport> source = BeginExport(store);
    std::string file;
    while (!source->is_done()) {
      WriteAtRandom(store, random);
      store.CompactHistory();
      ASSERT_TRUE(store.engine().CompactRange({}));
      file += source->Next().value();
    }
    EXPECT_EQ(source->file_bytes(), file.size());
    const Pairs bucket = BucketOf(file, "key");
    EXPECT_TRUE(std::ranges::is_sorted(bucket));
    EXPECT_LT(bucket.back().first, etcd::BigEndian(source->revision() + 1));
    for (const auto& [revision, keys] : revisions) {
      ASSERT_TRUE(Replay(bucket, revision) == keys) << "seed " << seed << ", revision " << revision;
    }
  }
}

TEST(SnapshotExport, PlansTheSameFileAgainAfterACompaction) {
  Random random(1);
  PodStore store(ReplicaOptions());
  for (int step = 0; step < 50; ++step) {
    WriteAtRandom(store, random);
  }
  const std::string expected = ReadRest(*BeginExport(store));
  const std::unique_ptr<SnapshotExport> source = BeginExport(store);
  std::string file;
  while (source->plan_bytes() == 0) {
    file += source->Next().value();
  }
  source->DropPlan();
  EXPECT_EQ(source->plan_bytes(), 0u);
  store.PutPods(0, 1);
  store.CompactHistory();
  ASSERT_TRUE(store.engine().CompactRange({}));
  EXPECT_TRUE(file + ReadRest(*source) == expected);
}

TEST(SnapshotExport, HoldsAllLeasesOfAStoreWithoutKeys) {
  PodStore store;
  std::vector<etcd::Command> grants;
  for (std::uint64_t lease = 1; lease <= 5'000; ++lease) {
    grants.emplace_back(etcd::Grant{.lease = lease, .seconds = 60});
  }
  store.Run(grants);
  const std::string file = ReadRest(*BeginExport(store));
  EXPECT_EQ(BucketOf(file, "lease").size(), grants.size());
  EXPECT_EQ(BucketOf(file, "key").size(), 0u);
}

TEST(SnapshotExport, StartsAtOnceWritesNothingAndOverlapsItsReadsAtTenTimesThePods) {
  std::vector<std::uint64_t> first_read;
  for (const std::uint64_t pods : {1'000u, 10'000u}) {
    PodStore store;
    store.PutPods(0, pods);
    store.CompactHistory();
    store.PutPods(0, pods / 4);
    store.Settle();
    store.Restart();
    store.Settle();
    FaultyFileSystem& files = store.files();
    const std::uint64_t read = files.bytes_read();
    const std::uint64_t written = files.bytes_appended();
    files.page_cache().Drop();
    files.page_cache().TakeCounts();
    const std::unique_ptr<SnapshotExport> source = BeginExport(store);
    std::string file = source->Next().value();
    EXPECT_FALSE(file.empty());
    first_read.push_back(files.bytes_read() - read);
    while (!source->file_bytes()) {
      file += source->Next().value();
    }
    const std::uint64_t planned = files.bytes_read() - read;
    file += ReadRest(*source);
    const std::uint64_t rounds = files.page_cache().TakeCounts().rounds;
    EXPECT_EQ(BucketOf(file, "key").size(), pods + pods / 4);
    EXPECT_EQ(files.bytes_appended(), written);
    EXPECT_LT(planned, file.size() / 4);
    EXPECT_LT(files.bytes_read() - read, 4 * file.size());
    EXPECT_LT(rounds, pods / 10);
  }
  EXPECT_LE(first_read[1], 2 * first_read[0]);
}

}  // namespace
}  // namespace firn::server::snapshot_export_test
