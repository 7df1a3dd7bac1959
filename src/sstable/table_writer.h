// SPDX-License-Identifier: Apache-2.0
//
// Writes one table, front to back, from entries in order. Blocks are built, compressed and checked
// in buffers that live as long as the writer; the file gets large appends. A large value goes from
// where it is to the file through a small buffer. Nothing is readable before Finish, which also
// syncs the file; its name is the caller's to sync. Not thread-safe; every call may block on the
// disk.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "db/format/entry.h"
#include "db/format/expiry.h"
#include "db/format/keyspace.h"
#include "env/file_system.h"
#include "firn/options.h"
#include "firn/result.h"
#include "sstable/block.h"
#include "sstable/block_memory.h"
#include "sstable/table_format.h"
#include "sstable/table_index.h"

namespace firn {

struct TableWriterOptions {
  FileSystem& files;
  std::string path;
  // Random: tells the blocks of this table from those of any other.
  std::uint64_t table_id = 0;
  // Orders the tables of a database by when they were made, for a repair without a manifest.
  std::uint64_t creation = 0;
  std::size_t block_bytes = std::size_t{8} << 10;
  unsigned bloom_bits_per_key = 10;
  Compression compression = Compression::kLz4;
  const KeyspaceCodecs* codecs = nullptr;  // Of keyspaces that have others. May be null.
  // Room for filter hashes is set aside at once when this is known. 0: it is not.
  std::size_t expected_entries = 0;
  UnixTime now{0};
  // Entries that expired before `now` are needed: compacting the table again would not drop them.
  bool needs_expired_entries = false;
};

class TableWriter {
 public:
  // Creates the file. kAlreadyExists, kNoSpace, kIo.
  static Result<std::unique_ptr<TableWriter>> Create(TableWriterOptions options);
  // Destruction abandons a table that was not finished.
  TableWriter(const TableWriter&) = delete;
  TableWriter& operator=(const TableWriter&) = delete;

  // Adds the next version. Keys ascend, and sequences descend within a key; anything else aborts.
  // After a failure only Abandon is of use.
  Result<void> Add(const Entry& entry);
  // The same for a value of kLargeValueBytes or more, which `value` brings; of entry.value only the
  // size is looked at. What stands before a value in the file says whether the next entry has the
  // same key: `value` is read when that one is added, or when the table is completed, and its error
  // is returned then.
  Result<void> AddLarge(const Entry& entry, std::unique_ptr<ValueSource> value);

  std::uint64_t entry_count() const { return properties_.entry_count; }
  // About the size of the file if it were finished now.
  std::uint64_t estimated_file_bytes() const;

  std::size_t filter_memory_bytes() const { return hashes_.size() * sizeof(hashes_[0]); }

  // Completes, syncs and closes the file. A table without entries is legal. Call once.
  Result<TableProperties> Finish();
  // The same in two steps, so that the disk can be waited for elsewhere: completes the file, and
  // gives it away; the table is there when it is kept.
  Result<TableProperties> Complete();
  ProvisionalFile TakeFile() { return std::move(file_); }

  // When at least half of the bytes of the completed table have expired; 0: never.
  UnixTime half_expired_at() const {
    return expiries_.HalfExpiredAt(properties_.key_bytes + properties_.value_bytes);
  }

  // Whether there are operands that have times, which earlier versions do not know.
  bool holds_operands() const { return holds_operands_; }

  // Closes and deletes the partial file. Harmless when repeated or after Finish succeeded.
  void Abandon() { file_.Abandon(); }

 private:
  TableWriter(TableWriterOptions options, std::unique_ptr<AppendableFile> file);

  // Whether the entry has another key than the last one.
  bool CheckOrder(const Entry& entry) const;
  std::size_t RoomForBlock() const;
  void Count(const Entry& entry, bool new_key);
  Result<void> FinishBlock(const Entry& next);
  Result<table_format::BlockExtent> StoreBlock();
  table_format::BlockExtent StoreSmallBlock();
  Result<table_format::BlockExtent> StoreLargeValue();
  Codec AppendCompressed(Compressor& compressor);
  void PadBlock();
  table_format::Extent StoreSection(std::string_view bytes);
  Result<void> FlushBuffer();
  Result<void> Append(std::size_t bytes);
  Result<void> StoreDescription();
  std::uint64_t offset() const { return written_bytes_ + buffer_.size(); }

  const TableWriterOptions options_;
  ProvisionalFile file_;
  Compressor& CompressorFor(std::string_view key);

  Compressor compressor_;
  std::array<std::unique_ptr<Compressor>, 3> others_;  // Of keyspaces, by their Compression.
  BlockBuilder block_;
  TableIndexBuilder index_;
  TableProperties properties_;
  ExpiryCensus expiries_;
  bool holds_operands_ = false;
  std::vector<std::uint64_t, block_memory::Allocator<std::uint64_t>> hashes_;
  std::string buffer_;  // Bytes for the file, from written_bytes_ on.
  std::string raw_;     // A block before it is compressed.
  std::string last_key_;
  SequenceNumber last_sequence_;
  bool last_stands_alone_ = false;  // The block consists of one value.
  std::size_t large_value_bytes_ = 0;
  std::unique_ptr<ValueSource> large_value_;  // That one, if it is large.
  bool large_value_expires_ = false;
  bool last_shrank_;  // When compressed, as the next one is expected to.
  std::uint64_t written_bytes_ = 0;
};

}  // namespace firn
