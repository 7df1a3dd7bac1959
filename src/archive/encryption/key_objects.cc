// SPDX-License-Identifier: Apache-2.0
#include "archive/encryption/key_objects.h"

#include <algorithm>
#include <iterator>

#include "archive/stores/archive_marks.h"
#include "archive/stores/objects.h"
#include "base/check.h"
#include "base/text/hex.h"

namespace firn::encryption {

std::string KeyObjects::Copy::Name() const {
  return std::string(kKeyFolder) + KeyIdText(data_key) + "-" + KeyIdText(user_key) + "-" +
         text::HexNumber(number);
}

Result<KeyObjects> KeyObjects::Read(ObjectStore& store, const Key& user_key,
                                    const DataKeys& first_copies, Spares spares) {
  constexpr int kListingsMax = 3;
  for (int listings = 1;; ++listings) {
    KeyObjects objects(store, user_key);
    FIRN_TRY_ASSIGN(const std::vector<ObjectInfo> listed, ListAll(store, kKeyFolder));
    bool is_outdated = false;  // A copy that a rotation has just replaced must not count as lost.
    for (const ObjectInfo& object : listed) {
      if (const Result<void> added =
              objects.Add(object.name, first_copies,
                          object.bytes == WrappedKey::kBytes ? spares : Spares::kRead);
          !added) {
        FIRN_TRY(added.error().code == ErrorCode::kNotFound ? Result<void>() : added);
        is_outdated = true;
      }
    }
    if (!is_outdated || listings == kListingsMax) {
      return objects;
    }
  }
}

Result<DataKeys> KeyObjects::ReadFirstCopy(ObjectStore& store, const Key& user_key,
                                           std::uint64_t data_key) {
  KeyObjects objects(store, user_key);
  const Result<void> added = objects.Add(Copy{data_key, user_key.id, 1}.Name(), {}, Spares::kRead);
  if (!added && added.error().code != ErrorCode::kNotFound) {
    return added.error();
  }
  return objects.opened_;
}

Result<void> KeyObjects::Add(std::string_view name, const DataKeys& first_copies, Spares spares) {
  const auto field = [name](std::size_t index) {
    constexpr std::size_t kDigits = 16;
    const std::size_t start = std::min(name.size(), kKeyFolder.size() + index * (kDigits + 1));
    return text::ParseHexNumber(name.substr(start, kDigits)).value_or(0);
  };
  Copy copy{field(0), field(1), field(2)};
  if (copy.Name() != name) {
    return {};  // Someone else's object.
  }
  if (copy.user_key == user_key_.id && copy.number == 1 && first_copies.contains(copy.data_key)) {
    copy.is_intact = true;
    opened_.insert(*first_copies.find(copy.data_key));
  } else if (copy.user_key == user_key_.id) {
    copy.is_intact = spares == Spares::kListed && opened_.contains(copy.data_key);
    FIRN_TRY(copy.is_intact ? Result<void>() : Open(copy));
  }
  copies_.push_back(copy);
  return {};
}

// A copy that is offline, as in Glacier, counts as damaged. So a writer replaces it.
Result<void> KeyObjects::Open(Copy& copy) {
  const std::string name = copy.Name();
  const Result<std::string> sealed = store_->Get(name, 0, WrappedKey::kBytes + 1);
  if (!sealed && IsOffline(name, sealed.error())) {
    offline_.emplace(copy.data_key, sealed.error());
    return {};
  }
  FIRN_TRY(sealed);
  Result<WrappedKey> data_key = WrappedKey::Open(user_key_, name, *sealed);
  if (data_key) {
    copy.is_intact = true;
    opened_.emplace(copy.data_key, *std::move(data_key));
  } else if (const Error& error = data_key.error(); error.code != ErrorCode::kCorruption) {
    return Error{error.code, store_->Url() + "/" + name + ": " + error.context};
  }
  return {};
}

Result<void> KeyObjects::RequireOnline(std::uint64_t data_key) const {
  if (offline_.contains(data_key) && !opened_.contains(data_key)) {
    return offline_.at(data_key);
  }
  return {};
}

std::vector<std::uint64_t> KeyObjects::ListedIds() const {
  std::vector<std::uint64_t> ids;
  for (const Copy& copy : copies_) {
    if (ids.empty() || ids.back() != copy.data_key) {
      ids.push_back(copy.data_key);
    }
  }
  return ids;
}

std::vector<KeyObjects::Copy> KeyObjects::OwnCopies(std::uint64_t data_key) const {
  std::vector<Copy> own;
  std::ranges::copy_if(copies_, std::back_inserter(own), [&](const Copy& copy) {
    return copy.data_key == data_key && copy.user_key == user_key_.id;
  });
  return own;
}

Result<void> KeyObjects::RequireAccess(std::uint64_t data_key) const {
  const auto copy = std::ranges::find(copies_, data_key, &Copy::data_key);
  if (copy == copies_.end() || !OwnCopies(data_key).empty()) {
    return {};
  }
  const char* const rollback =
      opened_.empty() ? ""
                      : ". The given key worked until a writer started with the other: to use "
                        "both, rotate from the other to this one with --keep-old-key";
  return Error{
      ErrorCode::kInvalidArgument,
      store_->Url() + ": wrong key: the archive " + DescribeWrongKey(copy->user_key, user_key_) +
          "; use its current key, or change that with 'firn archive rotate-key'" + rollback};
}

Result<void> KeyObjects::RequireAccessToAll() const {
  for (const std::uint64_t id : ListedIds()) {
    FIRN_TRY(RequireAccess(id));
  }
  return {};
}

Result<void> KeyObjects::Store(const WrappedKey& data_key, const RandomSource& random) const {
  constexpr int kCopies = 2;
  const std::vector<Copy> own = OwnCopies(data_key.key.id);
  Copy next{data_key.key.id, user_key_.id};
  for (auto intact = std::ranges::count_if(own, &Copy::is_intact); intact < kCopies; ++intact) {
    do {
      ++next.number;
    } while (std::ranges::count(own, next.number, &Copy::number) > 0);
    FIRN_TRY_ASSIGN(const std::string sealed, data_key.Seal(user_key_, next.Name(), random));
    // An object of this name has the same key, whether a retry or another writer has put it.
    Result<void> put = PutBytes(*store_, next.Name(), sealed, ObjectStore::Overwrite::kNo);
    if (!put && put.error().code != ErrorCode::kAlreadyExists) {
      return put;
    }
  }
  return {};
}

Result<void> KeyObjects::Delete(std::uint64_t data_key) const {
  for (const Copy& copy : OwnCopies(data_key)) {
    FIRN_TRY(store_->Delete(copy.Name()));
  }
  return {};
}

Result<bool> HasKeyObjects(ObjectStore& store, const std::string& folder) {
  FIRN_TRY_ASSIGN(const auto first, store.List(folder + std::string(kKeyFolder), "", 1));
  return !first.empty();
}

Result<void> RequireAnotherKey(const Key& old_key, const Key& new_key) {
  if (old_key.id == new_key.id) {
    return Error{ErrorCode::kInvalidArgument, "the new key is the same as the old one"};
  }
  return {};
}

namespace {

// Reads the new copies back. Returns the old key's view, which lists nothing that they lack.
Result<KeyObjects> GrantAccess(ObjectStore& store, const Key& old_key, const Key& new_key) {
  FIRN_TRY_ASSIGN(KeyObjects from, KeyObjects::Read(store, old_key));
  FIRN_TRY_ASSIGN(KeyObjects to, KeyObjects::Read(store, new_key));
  for (const auto& [id, data_key] : from.opened()) {
    FIRN_TRY(to.Store(data_key, SecureRandom));
  }
  FIRN_TRY_ASSIGN(to, KeyObjects::Read(store, new_key));
  for (const std::uint64_t id : from.ListedIds()) {
    if (!to.opened().contains(id)) {
      FIRN_TRY(from.RequireAccess(id));
      FIRN_TRY(from.RequireOnline(id));
      return Error{ErrorCode::kCorruption,
                   store.Url() + "/" + std::string(kKeyFolder) + KeyIdText(id) +
                       "-*: no copy is intact: restore these objects, or delete them to give up "
                       "the data that needs them"};
    }
  }
  return from;
}

// Success must mean that no earlier key works, also if the caller has named the wrong one.
Result<void> RevokeAccess(ObjectStore& store, const KeyObjects& revoked, const Key& new_key) {
  for (const std::uint64_t id : revoked.ListedIds()) {
    FIRN_TRY(revoked.Delete(id));
  }
  FIRN_TRY_ASSIGN(const KeyObjects left, KeyObjects::Read(store, new_key));
  // An opposite rotation deletes the new copies, so memory may have the only ones.
  bool is_overtaken = false;
  for (const auto& [id, data_key] : revoked.opened()) {
    is_overtaken |= !left.opened().contains(id);
    FIRN_TRY(left.Store(data_key, SecureRandom));
  }
  if (is_overtaken) {
    return Error{
        ErrorCode::kConflict,
        store.Url() +
            ": another rotation ran at the same time: keep all keys, and repeat one rotation"};
  }
  if (const std::optional<std::uint64_t> other = left.FindOtherUserKey()) {
    return Error{ErrorCode::kInvalidArgument,
                 store.Url() + ": the new key works, but so does key " + KeyIdText(*other) +
                     ": repeat the rotation with that as the old key"};
  }
  return {};
}

}  // namespace

std::optional<std::uint64_t> KeyObjects::FindOtherUserKey() const {
  const auto other = std::ranges::find_if(
      copies_, [&](const Copy& copy) { return copy.user_key != user_key_.id; });
  return other == copies_.end() ? std::nullopt : std::optional(other->user_key);
}

Result<void> RotateKeyObjects(ObjectStore& store, const Key& old_key, const Key& new_key,
                              OldKey old) {
  FIRN_TRY(RequireAnotherKey(old_key, new_key));
  FIRN_TRY_ASSIGN(const KeyObjects from, GrantAccess(store, old_key, new_key));
  if (from.empty()) {
    return Error{ErrorCode::kNotFound, store.Url() + ": holds no encrypted archive"};
  }
  return old == OldKey::kKeep ? Result<void>() : RevokeAccess(store, from, new_key);
}

}  // namespace firn::encryption

namespace firn {

Result<void> RotateArchiveKey(const std::shared_ptr<ObjectStore>& store, std::string_view old_key,
                              std::string_view new_key, OldKey old) {
  if (store == nullptr) {
    return Error{ErrorCode::kInvalidArgument, "the store is null"};
  }
  FIRN_TRY_ASSIGN(const encryption::Key from, encryption::Key::Of(old_key));
  FIRN_TRY_ASSIGN(const encryption::Key to, encryption::Key::Of(new_key));
  return encryption::RotateKeyObjects(*store, from, to, old);
}

}  // namespace firn
