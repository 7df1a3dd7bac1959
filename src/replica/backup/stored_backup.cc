// SPDX-License-Identifier: Apache-2.0
#include "replica/backup/stored_backup.h"

#include <algorithm>

#include "archive/stores/objects.h"
#include "base/check.h"

namespace firn {
namespace {

std::string PieceName(const BackupPlace& place, std::uint64_t number) {
  constexpr std::size_t kDigits = 6;
  const std::string digits = std::to_string(number);
  return number == 0 ? place.name
                     : place.name + "." +
                           std::string(kDigits - std::min(kDigits, digits.size()), '0') + digits;
}

Error NameIsTaken(const BackupPlace& place, std::uint64_t number) {
  return {ErrorCode::kAlreadyExists,
          place.store->Url() + "/" + PieceName(place, number) +
              " exists, and a backup at a URL is never replaced: choose another name"};
}

BackupPlace SpareOf(const BackupPlace& place) { return {place.store, place.name + ".rotating"}; }

Result<bool> HasPiece(const BackupPlace& place, std::uint64_t number) {
  const Result<std::string> found = place.store->Get(PieceName(place, number), 0, 1);
  if (!found && found.error().code != ErrorCode::kNotFound) {
    return found.error();
  }
  return found.has_value();
}

// A Put that the store has retried may find its own object.
Result<void> PutPiece(const BackupPlace& place, std::uint64_t number, std::string_view bytes) {
  const std::string name = PieceName(place, number);
  Result<void> put = PutBytes(*place.store, name, bytes, ObjectStore::Overwrite::kNo);
  if (put || put.error().code != ErrorCode::kAlreadyExists) {
    return put;
  }
  FIRN_TRY_ASSIGN(const std::string stored, place.store->Get(name, 0, bytes.size() + 1));
  return stored == bytes ? Result<void>() : NameIsTaken(place, number);
}

}  // namespace

BackupUpload::~BackupUpload() {
  while (!may_be_visible_ && pieces_ > 1 && place_.store->Delete(PieceName(place_, --pieces_))) {
  }
}

// A killed upload leaves its second piece.
Result<void> BackupUpload::Begin() const {
  FIRN_TRY(CheckObjectName(*place_.store, place_.name));
  for (const std::uint64_t number : {0U, 1U}) {
    FIRN_TRY_ASSIGN(const bool exists, HasPiece(place_, number));
    if (exists) {
      return NameIsTaken(place_, number);
    }
  }
  return {};
}

Result<void> BackupUpload::Append(std::string_view bytes) {
  while (!bytes.empty()) {
    if (current_.size() == piece_bytes_) {
      FIRN_TRY(EndPiece());
    }
    const std::string_view part = bytes.substr(0, piece_bytes_ - current_.size());
    current_ += part;
    bytes.remove_prefix(part.size());
  }
  return {};
}

Result<void> BackupUpload::Finish() {
  FIRN_TRY(EndPiece());
  Result<void> put = PutPiece(place_, 0, first_);
  may_be_visible_ = put || put.error().code != ErrorCode::kAlreadyExists;
  return put;
}

Result<void> BackupUpload::EndPiece() {
  if (pieces_ == 0) {
    first_.swap(current_);
  } else {
    FIRN_TRY(PutPiece(place_, pieces_, current_));
  }
  current_.clear();
  ++pieces_;
  return {};
}

Result<std::string> ReadFirstPiece(const BackupPlace& place, std::uint64_t length) {
  Result<std::string> bytes = place.store->Get(place.name, 0, length);
  if (bytes || bytes.error().code != ErrorCode::kNotFound) {
    return bytes;
  }
  Result<std::string> spare = place.store->Get(SpareOf(place).name, 0, length);
  return spare || spare.error().code == ErrorCode::kIo ? spare : bytes;
}

// An overwrite is atomic, so it is tried first. If the store refuses it, the piece must be deleted
// before it can be written again. It holds the only copy of the backup's data key, so a spare
// object holds the new piece meanwhile. The spare is deleted only while the piece itself exists.
Result<void> ReplaceFirstPiece(const BackupPlace& place, std::string_view bytes) {
  ObjectStore& store = *place.store;
  const BackupPlace spare = SpareOf(place);
  Result<void> overwritten = PutBytes(store, place.name, bytes);
  if (overwritten) {
    FIRN_TRY_ASSIGN(const bool has_spare, HasPiece(spare, 0));
    return has_spare ? store.Delete(spare.name) : Result<void>();
  }
  if (overwritten.error().code != ErrorCode::kInvalidArgument) {
    return overwritten;
  }
  FIRN_TRY_ASSIGN(const bool has_piece, HasPiece(place, 0));
  if (has_piece) {
    FIRN_TRY(store.Delete(spare.name));
    FIRN_TRY(PutPiece(spare, 0, bytes));
    FIRN_TRY(store.Delete(place.name));
  }
  FIRN_TRY(PutPiece(place, 0, bytes));
  return store.Delete(spare.name);
}

Result<std::string> BackupDownload::Next() {
  constexpr std::uint64_t kRequestBytes = std::uint64_t{12} << 20;
  while (true) {
    Result<std::string> bytes =
        piece_ == 0 && offset_ == 0
            ? ReadFirstPiece(place_, kRequestBytes)
            : place_.store->Get(PieceName(place_, piece_), offset_, kRequestBytes);
    if (!bytes) {
      const bool is_end = piece_ > 0 && bytes.error().code == ErrorCode::kNotFound;
      return is_end ? Result<std::string>(std::string()) : std::move(bytes);
    }
    const bool ends_piece = bytes->size() < kRequestBytes;
    piece_ += ends_piece ? 1 : 0;
    offset_ = ends_piece ? 0 : offset_ + kRequestBytes;
    if (!bytes->empty()) {
      return bytes;
    }
  }
}

}  // namespace firn
