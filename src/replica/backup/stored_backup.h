// SPDX-License-Identifier: Apache-2.0
//
// Keeps a backup in an object store (docs/internals/format/backup.md). A Put needs its size in
// advance, so the stream is cut into pieces: NAME, NAME.000001, and so on. NAME is written last,
// which makes the backup visible. An upload never overwrites. Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "firn/object_store.h"
#include "firn/result.h"

namespace firn {

struct BackupPlace {
  std::string Url() const { return store->Url() + "/" + name; }

  std::shared_ptr<ObjectStore> store;
  std::string name;
};

// Holds two pieces in memory: the first and the current one.
class BackupUpload {
 public:
  static constexpr std::size_t kPieceBytes = std::size_t{32} << 20;

  explicit BackupUpload(BackupPlace place, std::size_t piece_bytes = kPieceBytes)
      : place_(std::move(place)), piece_bytes_(piece_bytes) {}
  // Deletes the pieces, unless Finish has tried to make them visible.
  ~BackupUpload();
  BackupUpload(const BackupUpload&) = delete;
  BackupUpload& operator=(const BackupUpload&) = delete;

  // Each fails like the store, or with kAlreadyExists if the name is taken. Errors are final.
  Result<void> Begin() const;
  Result<void> Append(std::string_view bytes);
  // Ends the piece early, so that the head of an encrypted backup can be replaced by itself.
  Result<void> EndPiece();
  Result<void> Finish();

 private:
  const BackupPlace place_;
  const std::size_t piece_bytes_;
  std::string first_;
  std::string current_;
  std::uint64_t pieces_ = 0;  // Counts the pieces that have ended, including the first.
  bool may_be_visible_ = false;
};

// Returns up to `length` bytes from the start of a backup, also after an interrupted replacement.
Result<std::string> ReadFirstPiece(const BackupPlace& place, std::uint64_t length);

// Replaces the head of an encrypted backup, also in a bucket whose policy forbids overwrites. After
// a failure the backup has its old or its new head, and the call may be repeated.
Result<void> ReplaceFirstPiece(const BackupPlace& place, std::string_view bytes);

// Also reads a backup file that was uploaded as one object.
class BackupDownload {
 public:
  explicit BackupDownload(BackupPlace place) : place_(std::move(place)) {}

  // Returns the next bytes, or none after the last piece. kNotFound if there is no backup.
  Result<std::string> Next();

 private:
  const BackupPlace place_;
  std::uint64_t piece_ = 0;
  std::uint64_t offset_ = 0;
};

}  // namespace firn
