// SPDX-License-Identifier: Apache-2.0
//
// A table that is only in the store. Its tail, with filter and index, is kept in a local file, so a
// lookup makes at most one request. The rest is read in chunks through the cache, and ahead of a
// scan. A failure of the store is kUnavailable. Thread-safe.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <span>
#include <string>

#include "archive/archive_store.h"
#include "archive/archived_file.h"
#include "archive/chunk_cache.h"
#include "archive/read_ahead.h"
#include "base/mutex.h"
#include "env/file_system.h"

namespace firn {

inline constexpr std::string_view kTailFilePrefix = "ARCHIVE-TAIL-";

// What the cold files of a directory share.
struct ColdContext {
  const std::shared_ptr<FileSystem> files;
  const std::string directory;
  ChunkCache cache;
  ReadAhead read_ahead;
};

class ColdFile final : public ReadableFile {
 public:
  // `id` distinguishes the files of one context.
  ColdFile(std::shared_ptr<ColdContext> context, std::shared_ptr<ArchiveStore> store,
           ArchivedFile file, std::uint64_t id)
      : context_(std::move(context)), store_(std::move(store)), file_(std::move(file)), id_(id) {}

  Result<std::size_t> Read(std::uint64_t offset, std::span<char> out) const override;
  Result<std::uint64_t> Size() const override { return file_.bytes; }
  void WillRead(std::uint64_t offset, std::uint64_t length) const override;
  bool TryRead(std::uint64_t offset, std::span<char> out) const override;

  // Each makes sure that the tail is on the local disk.
  Result<void> FetchTail() const FIRN_EXCLUDES(tail_mutex_);
  Result<void> CopyTailOf(const ReadableFile& local) const FIRN_EXCLUDES(tail_mutex_);
  void DeleteTail() const FIRN_EXCLUDES(tail_mutex_);
  // Appends the whole file, past the cache.
  Result<void> DownloadTo(AppendableFile& out) const;

  const ArchivedFile& file() const { return file_; }
  const ArchiveStore& store() const { return *store_; }

 private:
  // A series of reads, each of which starts where the previous one ended.
  struct Stream {
    std::uint64_t begin = 0;
    std::uint64_t end = 0;
    std::uint64_t requested_to = 0;
  };

  std::uint64_t tail_offset() const { return file_.bytes - file_.tail_bytes; }
  std::string TailPath() const;
  Result<std::string> Download(std::uint64_t begin, std::uint64_t end) const;
  Result<void> ReadTail(std::uint64_t offset, std::span<char> out) const FIRN_EXCLUDES(tail_mutex_);
  bool OpenTail() const FIRN_REQUIRES(tail_mutex_);
  Result<void> StoreTail(std::string_view tail) const FIRN_REQUIRES(tail_mutex_);
  Result<void> ReadBody(std::uint64_t offset, std::span<char> out) const;
  // Returns how far the read extends a stream.
  std::uint64_t FollowStream(std::uint64_t begin, std::uint64_t end) const FIRN_EXCLUDES(mutex_);
  void Request(std::uint64_t begin, std::uint64_t end) const;

  const std::shared_ptr<ColdContext> context_;
  const std::shared_ptr<ArchiveStore> store_;
  const ArchivedFile file_;
  const std::uint64_t id_;
  mutable Mutex tail_mutex_;  // Held while the tail is fetched, so that it is fetched once.
  mutable std::shared_ptr<const ReadableFile> tail_ FIRN_GUARDED_BY(tail_mutex_);
  mutable bool is_deleted_ FIRN_GUARDED_BY(tail_mutex_) = false;
  mutable Mutex mutex_;
  mutable std::array<Stream, 4> streams_ FIRN_GUARDED_BY(mutex_){};  // Most recent first.
};

}  // namespace firn
