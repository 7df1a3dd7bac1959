// SPDX-License-Identifier: Apache-2.0
//
// Writes one table sequentially from sorted entries. Blocks are built in reused buffers, compressed
// by a TableCompressor, and written in large appends. Large values are streamed through a small
// buffer. The table is unreadable until Finish, which also syncs the file; the caller must sync the
// directory. Not thread-safe. Any call may block on I/O.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "env/file_system.h"
#include "env/provisional_file.h"
#include "firn/options.h"
#include "firn/result.h"
#include "format/entry.h"
#include "format/expiry.h"
#include "format/keyspace.h"
#include "format/value_source.h"
#include "sstable/blob_census.h"
#include "sstable/block_memory.h"
#include "sstable/disk_sampler.h"
#include "sstable/table_compressor.h"
#include "sstable/table_format.h"
#include "sstable/table_index.h"
#include "sstable/table_sample.h"

namespace firn {

struct TableWriterOptions {
  FileSystem& files;
  std::string path;
  // A random ID that distinguishes this table's blocks from any other's.
  std::uint64_t table_id = 0;
  // Orders a database's tables by creation, for a repair without a manifest.
  std::uint64_t creation = 0;
  std::size_t block_bytes = std::size_t{8} << 10;
  unsigned bloom_bits_per_key = 10;
  Compression compression = Compression::kLz4;
  const KeyspaceCodecs* codecs = nullptr;  // Per-keyspace overrides. May be null.
  // Used to reserve space for filter hashes. 0 if unknown.
  std::size_t expected_entries = 0;
  UnixTime now{0};
  // Entries that expired by this time are here because they are needed. They do not count towards
  // half_expired_at, or the table would be compacted again and again.
  UnixTime expiry_applied_to{0};
  bool stores_sample = false;       // See table_sample.h.
  bool stores_last_expiry = false;  // See TableSample::all_expired_at.
  CompressionHelp help{};
  // Backdates the sample, because its age decides when the compaction filter next sees the table.
  bool is_filter_due = false;
};

class TableWriter {
 public:
  // Creates the file. kAlreadyExists, kNoSpace, kIo.
  static Result<std::unique_ptr<TableWriter>> Create(TableWriterOptions options);
  // Destruction abandons a table that was not finished.
  TableWriter(const TableWriter&) = delete;
  TableWriter& operator=(const TableWriter&) = delete;

  // Makes blocks dense from now on. Call before the first entry.
  void SetDense(DenseOptions dense) { compressor_.SetDense(std::move(dense)); }
  // Whether an entry with this key would now be compressed with the file's dictionary.
  bool IsDense(std::string_view key) const {
    return compressor_.UsesDictionary(CompressionFor(key));
  }
  // Says that a later rewrite could do better, whatever DenseOptions::is_settled says.
  void NoteIncomplete() { compressor_.NoteIncomplete(); }

  // Adds the next version. Aborts unless keys ascend and sequences descend within a key. After an
  // error, only Abandon may be called.
  Result<void> Add(const Entry& entry);
  // Like Add, but streams a value of kLargeValueBytes or more from `value`; only the size of
  // entry.value is used. The block header depends on whether the next entry has the same key, so
  // `value` is read, and its errors are returned, by the next add or on completion.
  Result<void> AddLarge(const Entry& entry, std::unique_ptr<ValueSource> value);

  // A blob file has a block for each entry, and its index has the exact keys. Do not mix these two
  // with Add and AddLarge.
  Result<void> AddBlock(const Entry& entry, Compression compression);
  // Takes the block of such an entry as another file stores it. Uses only the size of entry.value.
  Result<void> CopyBlock(const Entry& entry, const StoredBlock& block);

  std::uint64_t separated_bytes() const { return blobs_.separated_bytes(); }
  std::uint64_t entry_count() const { return properties_.entry_count; }
  // Estimates the file size if the table were finished now.
  std::uint64_t estimated_file_bytes() const;
  std::uint64_t saved_bytes() const { return compressor_.saved_bytes(); }

  std::size_t filter_memory_bytes() const {
    return std::max(hashes_.size() * sizeof(hashes_[0]), index_.memory_bytes());
  }

  // Completes, syncs and closes the file. A table without entries is legal. Call once.
  Result<TableProperties> Finish();
  // Finish in two steps, so that the sync can happen elsewhere: complete the file, then hand it
  // over. The table persists once ProvisionalFile::Keep succeeds.
  Result<TableProperties> Complete();
  ProvisionalFile TakeFile() { return std::move(file_); }

  // The time by which half of the completed table's bytes have expired, or 0 for never.
  UnixTime half_expired_at() const {
    return expiries_.HalfExpiredAt(properties_.key_bytes + properties_.value_bytes +
                                   blobs_.separated_bytes());
  }

  // Whether the table may hold timestamped merge operands, which older versions cannot read.
  bool holds_operands() const { return holds_operands_; }

  // Closes and deletes the partial file. Harmless when repeated or after Finish succeeded.
  void Abandon() { file_.Abandon(); }

 private:
  TableWriter(TableWriterOptions options, std::unique_ptr<AppendableFile> file);

  // Returns whether the entry starts a new key.
  bool CheckOrder(const Entry& entry) const;
  bool TryAvoidLongSeparator(const Entry& entry);
  void BeginBlock(std::string_view key);
  std::size_t RoomForBlock() const;
  void Count(const Entry& entry, bool new_key);
  Result<void> FinishBlock(const Entry& next);
  // What the index needs to know about a block, and whether it may be padded.
  struct BlockEnd {
    std::string last_key;
    SequenceNumber last_sequence;
    std::optional<std::string> next_key;  // Unset if the index is to hold the last key.
    bool stands_alone;
  };
  // Stores block_, followed by `value`.
  Result<void> StoreBlock(BlockEnd end, Compression compression, std::string_view value = {});
  Result<void> StoreLargeValue(const BlockEnd& end);
  Result<void> TakeCompressed(const StoredBlock& block);
  Result<void> MakeRoom(std::size_t bytes);
  Result<void> EndBlock(const BlockEnd& end, std::size_t start, Codec codec, std::size_t raw_bytes);
  Result<void> AddToIndex(const table_format::BlockExtent& extent, const BlockEnd& end);
  Compression CompressionFor(std::string_view key) const;
  Result<table_format::Extent> StoreSection(std::string_view bytes);
  Result<void> FlushBuffer();
  Result<void> Append(std::size_t bytes);
  Result<void> StoreDescription();
  std::uint64_t offset() const { return written_bytes_ + buffer_.size(); }

  const TableWriterOptions options_;
  ProvisionalFile file_;
  TableCompressor compressor_{options_.block_bytes, options_.help,
                              [this](const StoredBlock& block) { return TakeCompressed(block); }};
  std::deque<BlockEnd> queued_ends_;
  BlockBuilder block_;
  std::size_t dense_block_bytes_ = 0;  // The room in block_ if it is dense, or else 0.
  TableIndexBuilder index_;
  TableProperties properties_;
  ExpiryCensus expiries_;
  std::uint64_t expiring_count_ = 0;  // Streamed values count as permanent.
  std::uint64_t last_expiry_ = 0;
  TableSampler sampler_{options_.table_id, options_.expiry_applied_to};
  DiskSampler disk_sampler_{options_.table_id, options_.expiry_applied_to};
  BlobCensus blobs_;
  bool holds_operands_ = false;
  std::vector<std::uint64_t, block_memory::Allocator<std::uint64_t>> hashes_;
  std::string buffer_;  // Pending output, starting at offset written_bytes_.
  std::string raw_;     // A block on its way to the queue.
  std::string last_key_;
  SequenceNumber last_sequence_;
  bool last_stands_alone_ = false;  // The block consists of one value.
  std::size_t large_value_bytes_ = 0;
  std::unique_ptr<ValueSource> large_value_;  // That value, if it is large.
  bool large_value_expires_ = false;
  bool last_shrank_;  // Predicts whether the next block will compress.
  std::uint64_t written_bytes_ = 0;
};

}  // namespace firn
