// SPDX-License-Identifier: Apache-2.0
#include "archive/encryption/key_ring.h"

#include <string>
#include <string_view>

#include "base/check.h"

namespace firn::encryption {
namespace {

// Returns "" if there is no manifest. Like ListOwnObjects, which libfirn does not export, this
// skips the objects of other programs (I-A30).
Result<std::string> FindNewestManifest(ObjectStore& store) {
  constexpr std::string_view kStart = "manifest/9";
  constexpr std::size_t kOtherDigits = 11;
  constexpr std::size_t kPageObjects = 1000;
  for (std::string after(kStart); after.starts_with(kStart);) {
    FIRN_TRY_ASSIGN(const auto page, store.List("manifest/", after, kPageObjects));
    for (const ObjectInfo& object : page) {
      const std::string& name = object.name;
      if (name.starts_with(kStart) && name.size() == kStart.size() + kOtherDigits &&
          name.find_first_not_of("0123456789", kStart.size()) == name.npos) {
        return name;
      }
    }
    after = page.size() == kPageObjects ? page.back().name : "";
  }
  return std::string();
}

}  // namespace

// A start loads every data key, so that it can replace any of them later. It leaves the reading of
// their spare copies to the hourly proof, because a short job pays for each request at each run.
Result<KeyObjects> KeyRing::Load() {
  DataKeys first_copies;
  KeyObjects::Spares spares{};
  {
    MutexLock lock(mutex_);
    first_copies.swap(first_copies_);
    spares = writing_key_ ? KeyObjects::Spares::kRead : KeyObjects::Spares::kListed;
  }
  FIRN_TRY_ASSIGN(KeyObjects objects, KeyObjects::Read(store_, user_key_, first_copies, spares));
  MutexLock lock(mutex_);
  keys_.insert(objects.opened().begin(), objects.opened().end());
  return objects;
}

OptionalKey KeyRing::FindLoaded(std::uint64_t id) const {
  MutexLock lock(mutex_);
  const auto found = keys_.find(id);
  return found == keys_.end() ? std::nullopt : OptionalKey(found->second.key);
}

std::string KeyRing::LoadedIds() const {
  MutexLock lock(mutex_);
  std::string lines;
  for (const auto& [id, data_key] : keys_) {
    lines += KeyIdText(id) + "\n";
  }
  return lines;
}

Result<OptionalKey> KeyRing::Find(std::uint64_t id) {
  if (OptionalKey key = FindLoaded(id)) {
    return key;
  }
  FIRN_TRY_ASSIGN(const DataKeys first, KeyObjects::ReadFirstCopy(store_, user_key_, id));
  if (!first.empty()) {
    MutexLock lock(mutex_);
    keys_.insert(first.begin(), first.end());
    first_copies_.insert(first.begin(), first.end());
    return OptionalKey(first.at(id).key);
  }
  FIRN_TRY_ASSIGN(const KeyObjects objects, Load());
  FIRN_TRY(objects.RequireAccess(id));
  FIRN_TRY(objects.RequireOnline(id));
  return FindLoaded(id);
}

Result<Key> KeyRing::WritingKey() {
  if (MutexLock lock(mutex_); writing_key_) {
    return *writing_key_;
  }
  return Repair();
}

// A data key from before a rotation may have leaked with the old key, so it gets no new objects.
Result<Key> KeyRing::ChooseWritingKey() {
  MutexLock lock(mutex_);
  for (const auto& [id, data_key] : keys_) {
    if (data_key.origin == user_key_.id) {
      return data_key.key;
    }
  }
  FIRN_TRY_ASSIGN(Key key, Key::Generate(random_));
  keys_.emplace(key.id, WrappedKey{key, user_key_.id});
  return key;
}

Result<Key> KeyRing::Repair() {
  FIRN_TRY_ASSIGN(const KeyObjects objects, Load());
  FIRN_TRY(objects.RequireAccessToAll());  // Also keeps a revoked key from coming back.
  if (objects.empty()) {
    FIRN_TRY(RejectPlainArchive());
  }
  FIRN_TRY_ASSIGN(Key key, ChooseWritingKey());
  DataKeys known;
  {
    MutexLock lock(mutex_);
    known = keys_;
  }
  // A rotation deletes the old copies one by one, and the last must not bring the others back.
  const bool is_rotating = objects.FindOtherUserKey().has_value();
  for (const auto& [id, data_key] : known) {
    if (!is_rotating || !objects.opened().contains(id)) {
      FIRN_TRY(objects.Store(data_key, random_));
    }
  }
  MutexLock lock(mutex_);
  writing_key_ = key;
  return key;
}

Result<void> KeyRing::RejectPlainArchive() const {
  constexpr std::string_view kPlainMagic = "frnarchm";
  FIRN_TRY_ASSIGN(const std::string newest, FindNewestManifest(store_));
  if (newest.empty()) {
    return {};
  }
  const Result<std::string> start = store_.Get(newest, 0, kPlainMagic.size());
  if (!start) {
    return start.error().code == ErrorCode::kNotFound ? Result<void>() : start.error();
  }
  if (*start != kPlainMagic) {
    return {};
  }
  FIRN_TRY_ASSIGN(const bool is_encrypted, HasKeyObjects(store_));
  if (is_encrypted) {
    return {};
  }
  return Error{ErrorCode::kInvalidArgument,
               store_.Url() +
                   ": a key was given, but this archive is not encrypted: read it without "
                   "the key if you trust it, and use a new URL for an encrypted one"};
}

}  // namespace firn::encryption
