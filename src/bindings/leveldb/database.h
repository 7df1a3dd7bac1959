// SPDX-License-Identifier: Apache-2.0
//
// LevelDB's interface (leveldb/db.h, of Debian's libleveldb-dev) over a Firn database, for programs
// that were built for LevelDB: see CMakeLists.txt for how they come to it.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>

#include "base/mutex.h"
#include "firn/database.h"
#include "leveldb/db.h"
#include "leveldb/status.h"

namespace leveldb {

// What Firn said, in LevelDB's words; `place` goes before it.
Status StatusOf(const firn::Error& error, const std::string& place = "");

class HeldSnapshot final : public Snapshot {
 public:
  explicit HeldSnapshot(firn::Snapshot snapshot) : snapshot_(std::move(snapshot)) {}
  ~HeldSnapshot() override = default;
  const firn::Snapshot& get() const { return snapshot_; }

 private:
  const firn::Snapshot snapshot_;
};

class FirnDatabase final : public DB {
 public:
  explicit FirnDatabase(firn::Database database) : database_(std::move(database)) {}

  Status Put(const WriteOptions& options, const Slice& key, const Slice& value) override;
  Status Delete(const WriteOptions& options, const Slice& key) override;
  Status Write(const WriteOptions& options, WriteBatch* updates) override;
  Status Get(const ReadOptions& options, const Slice& key, std::string* value) override;
  Iterator* NewIterator(const ReadOptions& options) override;
  const Snapshot* GetSnapshot() override;
  void ReleaseSnapshot(const Snapshot* snapshot) override;
  bool GetProperty(const Slice& property, std::string* value) override;
  void GetApproximateSizes(const Range* ranges, int count, std::uint64_t* sizes) override;
  void CompactRange(const Slice* begin, const Slice* end) override;

 private:
  firn::Database database_;
  // Those that programs have not released end with the database, which can be opened again then.
  firn::Mutex snapshots_mutex_;
  std::map<const HeldSnapshot*, std::unique_ptr<const HeldSnapshot>> snapshots_
      FIRN_GUARDED_BY(snapshots_mutex_);
};

}  // namespace leveldb
