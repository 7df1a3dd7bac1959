// SPDX-License-Identifier: Apache-2.0
#include "archive/format/archive_store.h"

#include <algorithm>
#include <span>
#include <utility>

#include "archive/format/own_objects.h"
#include "archive/stores/archive_marks.h"
#include "archive/stores/objects.h"
#include "base/check.h"
#include "env/remote_wait.h"

namespace firn {
namespace {

// The engine takes kIo and kNoSpace for failures of its own disk, and the archiver takes kBusy and
// kAlreadyExists for another writer.
Error StoreError(Error error) {
  if (error.code == ErrorCode::kIo || error.code == ErrorCode::kNoSpace ||
      error.code == ErrorCode::kBusy || error.code == ErrorCode::kAlreadyExists) {
    error.code = ErrorCode::kUnavailable;
  }
  return error;
}

}  // namespace

ArchiveStore::ArchiveStore(std::shared_ptr<ObjectStore> store)
    : store_(std::move(store)), url_(LocationOf(*store_)) {}

Error ArchiveStore::At(std::string_view name, const Error& error) const {
  return {error.code, url_ + "/" + std::string(name) + ": " + error.context};
}

Result<std::string> ArchiveStore::CountedGet(std::string_view name, std::uint64_t offset,
                                             std::uint64_t length) {
  ++read_requests_;
  const RemoteWait waiting;
  Result<std::string> bytes = store_->Get(name, offset, length);
  if (!bytes && is_offline_lost_ && IsOffline(name, bytes.error())) {
    return Error{ErrorCode::kCorruption, bytes.error().context};
  }
  if (!bytes) {
    return StoreError(std::move(bytes).error());
  }
  bytes_downloaded_ += bytes->size();
  return bytes;
}

Result<std::string> ArchiveStore::Get(std::string_view name, std::uint64_t offset,
                                      std::uint64_t length) {
  Result<std::string> bytes = CountedGet(name, offset, length);
  if (!bytes && bytes.error().code == ErrorCode::kNotFound) {
    return At(name, {ErrorCode::kCorruption, "missing"});
  }
  return bytes;
}

Result<std::string> ArchiveStore::GetExactly(std::string_view name, std::uint64_t offset,
                                             std::uint64_t length) {
  FIRN_TRY_ASSIGN(std::string bytes, Get(name, offset, length));
  if (bytes.size() != length) {
    return At(name,
              {ErrorCode::kCorruption, "truncated before byte " + std::to_string(offset + length)});
  }
  return bytes;
}

Result<std::optional<std::string>> ArchiveStore::GetIfPresent(std::string_view name) {
  Result<std::string> bytes = CountedGet(name, 0, ObjectStore::kToEnd);
  if (!bytes && bytes.error().code != ErrorCode::kNotFound) {
    return std::move(bytes).error();
  }
  return bytes ? std::optional(*std::move(bytes)) : std::nullopt;
}

Result<std::vector<ObjectInfo>> ArchiveStore::List(std::string_view prefix, std::string_view after,
                                                   std::size_t limit) {
  const RemoteWait waiting;
  Result<std::vector<ObjectInfo>> objects =
      ListOwnObjects(prefix, after, limit, [&](std::string_view position, std::size_t count) {
        ++write_requests_;
        return store_->List(prefix, position, count);
      });
  if (!objects) {
    return StoreError(std::move(objects).error());
  }
  return objects;
}

Result<void> ArchiveStore::Put(std::string_view name, const ObjectContent& content) {
  FIRN_TRY(may_put_);
  ++write_requests_;
  const RemoteWait waiting;
  if (Result<void> put = store_->Put(name, content, ObjectStore::Overwrite::kNo);
      !put && put.error().code != ErrorCode::kAlreadyExists) {
    return StoreError(std::move(put).error());
  }
  bytes_uploaded_ += content.bytes;
  return {};
}

Result<bool> ArchiveStore::PutIfAbsent(std::string_view name, const ObjectContent& content) {
  FIRN_TRY(may_put_);
  ++write_requests_;
  const RemoteWait waiting;
  const auto read = [this, &content](std::uint64_t offset, std::span<char> out) -> Result<void> {
    if (is_cancelled_) {
      return Error{ErrorCode::kClosed, "the database is closed"};
    }
    return content.read(offset, out);
  };
  Result<void> put =
      store_->Put(name, {.bytes = content.bytes, .read = read}, ObjectStore::Overwrite::kNo);
  if (!put && put.error().code != ErrorCode::kAlreadyExists) {
    return StoreError(std::move(put).error());
  }
  bytes_uploaded_ += content.bytes;
  return put.has_value();
}

Result<bool> ArchiveStore::PutOnce(std::string_view name, std::string_view bytes) {
  return PutOnce(name, ContentOf(bytes));
}

Result<bool> ArchiveStore::PutOnce(std::string_view name, const ObjectContent& content) {
  constexpr std::uint64_t kComparedBytes = 4 << 10;
  FIRN_TRY_ASSIGN(const bool is_new, PutIfAbsent(name, content));
  if (is_new) {
    return true;
  }
  const Result<std::string> start = Get(name, 0, kComparedBytes);
  if (!start && start.error().code != ErrorCode::kCorruption) {
    return start.error();
  }
  std::string own(std::min(content.bytes, kComparedBytes), '\0');
  FIRN_TRY(content.read(0, own));
  return start && *start == own;
}

Result<void> ArchiveStore::Delete(std::string_view name) {
  ++write_requests_;
  const RemoteWait waiting;
  Result<void> deleted = store_->Delete(name);
  return deleted ? deleted : StoreError(std::move(deleted).error());
}

Result<void> ArchiveStore::CheckConditionalPuts() {
  constexpr std::string_view kText =
      "An archive of a Firn database. 'firn archive list' shows what it can restore.\n";
  for (int attempt = 0; attempt < 2; ++attempt) {
    FIRN_TRY_ASSIGN(const bool is_new, PutIfAbsent(kArchiveMarkerObject, ContentOf(kText)));
    if (!is_new) {
      return {};
    }
  }
  return Error{ErrorCode::kUnsupported,
               url_ +
                   ": the store ignores conditional puts (If-None-Match), so a second writer could "
                   "destroy the archive: upgrade the store, or use another"};
}

std::set<std::string> ArchiveStore::DataKeyIds() const {
  const std::string lines =
      Encrypts(*store_) ? GetAll(*store_, kDataKeyIdsObject).value_or(std::string()) : "";
  std::set<std::string> ids;
  for (std::size_t begin = 0; begin < lines.size();) {
    const std::size_t end = std::min(lines.find('\n', begin), lines.size());
    ids.insert(lines.substr(begin, end - begin));
    begin = end + 1;
  }
  return ids;
}

void ArchiveStore::AddCounts(ArchiveStatus& status) const {
  status.read_requests += read_requests_;
  status.write_requests += write_requests_;
  status.bytes_downloaded += bytes_downloaded_;
  status.bytes_uploaded += bytes_uploaded_;
}

}  // namespace firn
