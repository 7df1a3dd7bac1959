// SPDX-License-Identifier: Apache-2.0
//
// An ObjectStore as the archive uses it: requests are counted, and errors have the codes of
// firn/archive.h. Thread-safe.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "firn/archive.h"
#include "firn/object_store.h"

namespace firn {

class ArchiveStore {
 public:
  explicit ArchiveStore(std::shared_ptr<ObjectStore> store);

  const std::string& url() const { return url_; }
  std::optional<std::chrono::milliseconds> ServerTime() const { return store_->ServerTime(); }
  // Adds the object's name to an error from decoding it.
  Error At(std::string_view name, const Error& error) const;

  // Reads an object that must exist, and fails with kCorruption if it does not.
  Result<std::string> Get(std::string_view name, std::uint64_t offset = 0,
                          std::uint64_t length = ObjectStore::kToEnd);
  // Like Get, and kCorruption unless the object has the whole range.
  Result<std::string> GetExactly(std::string_view name, std::uint64_t offset, std::uint64_t length);
  Result<std::optional<std::string>> GetIfPresent(std::string_view name);
  // Skips the objects of other programs (own_objects.h).
  Result<std::vector<ObjectInfo>> List(std::string_view prefix, std::string_view after = {},
                                       std::size_t limit = SIZE_MAX);
  // Keeps an existing object, so the name must determine the content.
  Result<void> Put(std::string_view name, const ObjectContent& content);
  // Returns false if the object exists with other bytes. May be repeated after an error, so the
  // start of `bytes` must identify the writer.
  Result<bool> PutOnce(std::string_view name, std::string_view bytes);
  Result<bool> PutOnce(std::string_view name, const ObjectContent& content);
  // Like PutOnce, but makes one request, and so may return false for its own object.
  Result<bool> PutIfAbsent(std::string_view name, const ObjectContent& content);
  // Aborts running and future calls of PutOnce, as soon as the store reads their content.
  void CancelPuts() { is_cancelled_ = true; }
  // Fails all puts. Call it before the store is shared.
  void RefusePuts(const Error& refusal) { may_put_ = refusal; }
  Result<void> Delete(std::string_view name);

  // kUnsupported if the store overwrites an object in spite of Overwrite::kNo.
  Result<void> CheckConditionalPuts();

  // Returns the data keys that an encrypted store has loaded, without a request.
  std::set<std::string> DataKeyIds() const;
  // From now on, the get of an offline object fails with kCorruption, so that a writer replaces it.
  // A restore must not call this: it would skip the object, although the user can bring it back.
  void CountOfflineAsLost() { is_offline_lost_ = true; }

  void AddCounts(ArchiveStatus& status) const;

 private:
  Result<std::string> CountedGet(std::string_view name, std::uint64_t offset, std::uint64_t length);

  const std::shared_ptr<ObjectStore> store_;
  const std::string url_;
  Result<void> may_put_;
  std::atomic<bool> is_cancelled_{false};
  std::atomic<bool> is_offline_lost_{false};
  std::atomic<std::uint64_t> read_requests_{0};
  std::atomic<std::uint64_t> write_requests_{0};
  std::atomic<std::uint64_t> bytes_downloaded_{0};
  std::atomic<std::uint64_t> bytes_uploaded_{0};
};

}  // namespace firn
