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

void FaultyObjectStore::Throttle(StoreRequest request, std::uint64_t count, std::string_view part) {
  MutexLock lock(mutex_);
  rules_.push_back({request, std::string(part), StoreFault::kThrottle, count});
}

void FaultyObjectStore::Deny(StoreRequest request, std::string_view part) {
  MutexLock lock(mutex_);
  rules_.push_back({request, std::string(part), StoreFault::kDeny, UINT64_MAX});
}

void FaultyObjectStore::DenyUnconditionalPuts() {
  MutexLock lock(mutex_);
  denies_unconditional_puts_ = true;
}

void FaultyObjectStore::ClearFaults() {
  MutexLock lock(mutex_);
  rates_ = {};
  unreachable_ = false;
  denies_unconditional_puts_ = false;
  rules_.clear();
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
  clone->originals_ = originals_;
  clone->delayed_ = delayed_;
  return clone;
}

void FaultyObjectStore::AddObjectsOf(const FaultyObjectStore& other) {
  MutexLock other_lock(other.mutex_);
  MutexLock lock(mutex_);
  objects_.insert(other.objects_.begin(), other.objects_.end());
}

FaultyObjectStore::Bytes& FaultyObjectStore::Harm(std::string_view name) {
  const auto found = objects_.find(name);
  FIRN_CHECK(found != objects_.end(), name);
  originals_.insert(*found);
  return found->second;
}

void FaultyObjectStore::Damage(std::string_view name, std::uint64_t offset) {
  MutexLock lock(mutex_);
  Bytes& content = Harm(name);
  std::string bytes = *content;
  FIRN_CHECK(!bytes.empty(), name);
  bytes[offset % bytes.size()] ^= 1;
  content = std::make_shared<const std::string>(std::move(bytes));
}

void FaultyObjectStore::Truncate(std::string_view name, std::uint64_t bytes) {
  MutexLock lock(mutex_);
  Bytes& content = Harm(name);
  content = std::make_shared<const std::string>(content->substr(0, bytes));
}

void FaultyObjectStore::Drop(std::string_view name) {
  MutexLock lock(mutex_);
  Harm(name);
  objects_.erase(std::string(name));
}

void FaultyObjectStore::DropAll(std::string_view prefix) {
  MutexLock lock(mutex_);
  for (const ObjectInfo& object : Find(prefix, {}, SIZE_MAX)) {
    Harm(object.name);
    objects_.erase(object.name);
  }
}

void FaultyObjectStore::BringBack() {
  MutexLock lock(mutex_);
  for (const auto& [name, bytes] : std::exchange(originals_, {})) {
    objects_[name] = bytes;
  }
}

std::vector<std::string> FaultyObjectStore::Harmed() const {
  MutexLock lock(mutex_);
  std::vector<std::string> names;
  names.reserve(originals_.size());
  for (const auto& [name, bytes] : originals_) {
    names.push_back(name);
  }
  return names;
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

Error FaultyObjectStore::ErrorOf(StoreFault fault, std::string_view name) const {
  if (fault == StoreFault::kDeny) {
    return ErrorAt(ErrorCode::kInvalidArgument, name, "injected AccessDenied");
  }
  return ErrorAt(ErrorCode::kIo, name,
                 fault == StoreFault::kThrottle ? "injected SlowDown" : "injected failure");
}

StoreFault FaultyObjectStore::Refuse(StoreRequest request, std::string_view name,
                                     Overwrite overwrite) {
  if (unreachable_) {
    return StoreFault::kFail;
  }
  if (denies_unconditional_puts_ && request == StoreRequest::kPut && overwrite == Overwrite::kYes) {
    return StoreFault::kDeny;
  }
  for (FaultRule& rule : rules_) {
    if (rule.request == request && rule.count > 0 && name.contains(rule.part)) {
      --rule.count;
      return rule.fault;
    }
  }
  return StoreFault::kNone;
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

StoreFault FaultyObjectStore::Begin(StoreRequest request, std::string_view name,
                                    Overwrite overwrite) {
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
  if (const StoreFault refusal = Refuse(request, name, overwrite); refusal != StoreFault::kNone) {
    fault = refusal;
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
  originals_.erase(mutation.name);
  return {};
}

Result<void> FaultyObjectStore::Mutate(StoreRequest request, Mutation mutation) {
  const StoreFault fault = Begin(request, mutation.name, mutation.overwrite);
  Error failure = ErrorOf(fault, mutation.name);
  MutexLock lock(mutex_);
  if (fault == StoreFault::kFail || fault == StoreFault::kThrottle || fault == StoreFault::kDeny) {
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
  if (const StoreFault fault = Begin(StoreRequest::kGet, name); fault != StoreFault::kNone) {
    return ErrorOf(fault, name);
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
  if (const StoreFault fault = Begin(StoreRequest::kList, prefix); fault != StoreFault::kNone) {
    return ErrorOf(fault, prefix);
  }
  MutexLock lock(mutex_);
  std::vector<ObjectInfo> found = Find(prefix, after, limit);
  for (const ObjectInfo& object : found) {
    CountsOf(StoreRequest::kList).bytes += object.name.size();
  }
  return found;
}

}  // namespace firn
