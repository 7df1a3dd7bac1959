// SPDX-License-Identifier: Apache-2.0
#include "archive/stores/testing/faulty_object_store.h"

#include <algorithm>
#include <utility>

#include "archive/stores/objects.h"
#include "base/check.h"

namespace firn {

void FaultyObjectStore::SetFaultRates(StoreFaultRates rates) {
  MutexLock lock(mutex_);
  rates_ = rates;
}

void FaultyObjectStore::SetUnreachable(bool unreachable) {
  MutexLock lock(mutex_);
  unreachable_ = unreachable;
}

void FaultyObjectStore::SetIgnoresConditions(bool ignores) {
  MutexLock lock(mutex_);
  ignores_conditions_ = ignores;
}

void FaultyObjectStore::SetHook(Hook hook) {
  MutexLock lock(mutex_);
  hook_ = hook ? std::make_shared<const Hook>(std::move(hook)) : nullptr;
}

void FaultyObjectStore::ApplyDelayed() {
  MutexLock lock(mutex_);
  for (const Mutation& mutation : std::exchange(delayed_, {})) {
    static_cast<void>(Apply(mutation));
  }
}

std::shared_ptr<FaultyObjectStore> FaultyObjectStore::Clone(std::uint64_t seed) const {
  auto clone = std::make_shared<FaultyObjectStore>(seed);
  MutexLock lock(mutex_);
  MutexLock clone_lock(clone->mutex_);
  clone->objects_ = objects_;
  clone->delayed_ = delayed_;
  return clone;
}

FaultyObjectStore::Bytes& FaultyObjectStore::Existing(std::string_view name) {
  const auto found = objects_.find(name);
  FIRN_CHECK(found != objects_.end(), name);
  return found->second;
}

void FaultyObjectStore::Damage(std::string_view name, std::uint64_t offset) {
  MutexLock lock(mutex_);
  std::string bytes = *Existing(name);
  FIRN_CHECK(!bytes.empty(), name);
  bytes[offset % bytes.size()] ^= 1;
  Existing(name) = std::make_shared<const std::string>(std::move(bytes));
}

void FaultyObjectStore::Truncate(std::string_view name, std::uint64_t bytes) {
  MutexLock lock(mutex_);
  Bytes& content = Existing(name);
  content = std::make_shared<const std::string>(content->substr(0, bytes));
}

void FaultyObjectStore::Drop(std::string_view name) {
  MutexLock lock(mutex_);
  FIRN_CHECK(objects_.erase(std::string(name)) == 1, name);
}

std::vector<ObjectInfo> FaultyObjectStore::Objects(std::string_view prefix) const {
  MutexLock lock(mutex_);
  return Find(prefix, {}, SIZE_MAX);
}

StoreCounts& FaultyObjectStore::CountsOf(StoreRequest request) {
  return counts_[static_cast<std::size_t>(request)];
}

StoreCounts FaultyObjectStore::counts(StoreRequest request) const {
  MutexLock lock(mutex_);
  return counts_[static_cast<std::size_t>(request)];
}

void FaultyObjectStore::ResetCounts() {
  MutexLock lock(mutex_);
  counts_ = {};
}

std::uint64_t FaultyObjectStore::faults_hit() const {
  MutexLock lock(mutex_);
  return faults_hit_;
}

std::uint64_t FaultyObjectStore::stored_bytes() const {
  std::uint64_t bytes = 0;
  for (const ObjectInfo& object : Objects()) {
    bytes += object.bytes;
  }
  return bytes;
}

Error FaultyObjectStore::ErrorAt(ErrorCode code, std::string_view name,
                                 std::string_view cause) const {
  return {code, Url().append("/").append(name).append(": ").append(cause)};
}

StoreFault FaultyObjectStore::DrawFault() {
  const std::uint64_t draw = random_.Below(100);
  if (draw < rates_.fail) {
    return StoreFault::kFail;
  }
  if (draw < rates_.fail + rates_.lose_answer) {
    return StoreFault::kLoseAnswer;
  }
  return draw < rates_.fail + rates_.lose_answer + rates_.delay ? StoreFault::kDelay
                                                                : StoreFault::kNone;
}

StoreFault FaultyObjectStore::Begin(StoreRequest request, std::string_view name) {
  constexpr std::uint64_t kMeanDelayInRequests = 8;
  std::shared_ptr<const Hook> hook;
  {
    MutexLock lock(mutex_);
    hook = hook_;
  }
  StoreFault fault = hook ? (*hook)(request, name) : StoreFault::kNone;
  MutexLock lock(mutex_);
  for (Mutation& mutation : std::exchange(delayed_, {})) {
    if (random_.OneIn(kMeanDelayInRequests)) {
      static_cast<void>(Apply(mutation));
    } else {
      delayed_.push_back(std::move(mutation));
    }
  }
  if (unreachable_) {
    fault = StoreFault::kFail;
  } else if (fault == StoreFault::kNone) {
    fault = DrawFault();
  }
  ++CountsOf(request).requests;
  faults_hit_ += fault == StoreFault::kNone ? 0 : 1;
  return fault;
}

Result<void> FaultyObjectStore::Apply(const Mutation& mutation) {
  if (mutation.bytes == nullptr) {
    objects_.erase(mutation.name);
  } else if (mutation.overwrite == Overwrite::kYes || ignores_conditions_) {
    objects_[mutation.name] = mutation.bytes;
  } else if (!objects_.emplace(mutation.name, mutation.bytes).second) {
    return ErrorAt(ErrorCode::kAlreadyExists, mutation.name, "the object exists");
  }
  return {};
}

Result<void> FaultyObjectStore::Mutate(StoreRequest request, Mutation mutation) {
  const StoreFault fault = Begin(request, mutation.name);
  Error failure = ErrorAt(ErrorCode::kIo, mutation.name, "injected failure");
  MutexLock lock(mutex_);
  if (fault == StoreFault::kFail) {
    return failure;
  }
  CountsOf(request).bytes += mutation.bytes ? mutation.bytes->size() : 0;
  if (fault == StoreFault::kDelay) {
    delayed_.push_back(std::move(mutation));
    return failure;
  }
  const Result<void> applied = Apply(mutation);
  return fault == StoreFault::kLoseAnswer ? failure : applied;
}

Result<void> FaultyObjectStore::Put(std::string_view name, const ObjectContent& content,
                                    Overwrite overwrite) {
  FIRN_TRY(CheckObjectName(*this, name));
  auto bytes = std::make_shared<std::string>(content.bytes, '\0');
  if (content.bytes > 0) {
    FIRN_TRY(content.read(0, *bytes));
  }
  return Mutate(StoreRequest::kPut, {std::string(name), std::move(bytes), overwrite});
}

Result<void> FaultyObjectStore::Delete(std::string_view name) {
  FIRN_TRY(CheckObjectName(*this, name));
  return Mutate(StoreRequest::kDelete, {std::string(name), nullptr});
}

Result<std::string> FaultyObjectStore::Get(std::string_view name, std::uint64_t offset,
                                           std::uint64_t length) {
  FIRN_TRY(CheckObjectName(*this, name));
  if (Begin(StoreRequest::kGet, name) != StoreFault::kNone) {
    return ErrorAt(ErrorCode::kIo, name, "injected failure");
  }
  MutexLock lock(mutex_);
  const auto found = objects_.find(name);
  if (found == objects_.end()) {
    return ErrorAt(ErrorCode::kNotFound, name, "no such object");
  }
  const std::string& whole = *found->second;
  std::string bytes = whole.substr(std::min<std::uint64_t>(offset, whole.size()), length);
  CountsOf(StoreRequest::kGet).bytes += bytes.size();
  return bytes;
}

std::vector<ObjectInfo> FaultyObjectStore::Find(std::string_view prefix, std::string_view after,
                                                std::size_t limit) const {
  std::vector<ObjectInfo> found;
  for (auto at = after < prefix ? objects_.lower_bound(prefix) : objects_.upper_bound(after);
       at != objects_.end() && at->first.starts_with(prefix) && found.size() < limit; ++at) {
    found.push_back({at->first, at->second->size()});
  }
  return found;
}

Result<std::vector<ObjectInfo>> FaultyObjectStore::List(std::string_view prefix,
                                                        std::string_view after, std::size_t limit) {
  if (Begin(StoreRequest::kList, prefix) != StoreFault::kNone) {
    return ErrorAt(ErrorCode::kIo, prefix, "injected failure");
  }
  MutexLock lock(mutex_);
  std::vector<ObjectInfo> found = Find(prefix, after, limit);
  for (const ObjectInfo& object : found) {
    CountsOf(StoreRequest::kList).bytes += object.name.size();
  }
  return found;
}

}  // namespace firn
