// SPDX-License-Identifier: Apache-2.0
#include "archive/encryption/encrypted_store.h"

#include <algorithm>
#include <atomic>
#include <string>
#include <utility>
#include <vector>

#include "archive/encryption/chunks.h"
#include "archive/encryption/key_ring.h"
#include "archive/stores/archive_marks.h"
#include "archive/stores/objects.h"
#include "base/check.h"
#include "base/coding.h"
#include "base/fork.h"
#include "firn/encryption.h"

namespace firn::encryption {
namespace {

// Encrypts the ranges that a Put reads. Thread-safe.
class SealedContent {
 public:
  SealedContent(const ObjectContent& text, const Key& key, std::string_view name,
                std::string_view header)
      : text_(text),
        key_(key),
        name_(name),
        header_(header),
        tags_(text.bytes / kChunkTextBytes + 1) {}

  Result<void> Read(std::uint64_t offset, std::span<char> out) {
    if (out.empty()) {
      return text_.read(0, out);
    }
    const std::uint64_t first = offset / kSealedChunkBytes;
    const std::uint64_t end = (offset + out.size() - 1) / kSealedChunkBytes + 1;
    std::string text(std::min(end * kChunkTextBytes, text_.bytes) - first * kChunkTextBytes, '\0');
    if (!text.empty()) {
      FIRN_TRY(text_.read(first * kChunkTextBytes, text));
    }
    FIRN_TRY_ASSIGN(ChunkCipher cipher, ChunkCipher::Create(key_, name_, header_));
    std::string chunk;
    for (std::uint64_t index = first; index < end; ++index) {
      chunk.clear();
      FIRN_TRY(cipher.Seal(
          index, std::string_view(text).substr((index - first) * kChunkTextBytes, kChunkTextBytes),
          chunk));
      FIRN_TRY(RequireUnchanged(index, chunk));
      out = out.subspan(
          chunk.copy(out.data(), out.size(), index == first ? offset % kSealedChunkBytes : 0));
    }
    return {};
  }

 private:
  // A retry encrypts a chunk again. If a failing disk returned other bytes, sending them would
  // reuse the nonce.
  Result<void> RequireUnchanged(std::uint64_t index, std::string_view chunk) {
    const std::uint64_t tag = LoadLittle<std::uint64_t>(&chunk[chunk.size() - kTagBytes]) | 1U;
    std::uint64_t earlier = 0;
    if (tags_[index].compare_exchange_strong(earlier, tag) || earlier == tag) {
      return {};
    }
    return Error{ErrorCode::kIo, std::string(name_) + ": the content changed during its upload"};
  }

  const ObjectContent& text_;
  const Key& key_;
  const std::string_view name_;
  const std::string_view header_;
  std::vector<std::atomic<std::uint64_t>> tags_;
};

class EncryptedStore final : public ObjectStore {
 public:
  EncryptedStore(std::shared_ptr<ObjectStore> store, const Key& key, const RandomSource& random)
      : store_(std::move(store)), random_(random), keys_(*store_, key, random) {}

  Result<void> Put(std::string_view name, const ObjectContent& content,
                   Overwrite overwrite) override {
    FIRN_TRY(CheckCall(name));
    FIRN_TRY_ASSIGN(const Key key,
                    name == kArchiveMarkerObject ? keys_->Repair() : keys_->WritingKey());
    FIRN_TRY_ASSIGN(const std::string header, NewHeader(key, random_));
    SealedContent sealed(content, key, name, header);
    const auto read = [&](std::uint64_t offset, std::span<char> out) {
      return sealed.Read(offset, out);
    };
    return store_->Put(name, {SealedBytes(content.bytes), read}, overwrite);
  }

  Result<std::string> Get(std::string_view name, std::uint64_t offset,
                          std::uint64_t length) override {
    constexpr std::uint64_t kBeyondAnyObject = std::uint64_t{1} << 60;
    if (name == kDataKeyIdsObject && !keys_.is_inherited()) {
      return keys_->LoadedIds();
    }
    FIRN_TRY(CheckCall(name));
    offset = std::min(offset, kBeyondAnyObject);
    const std::uint64_t first = offset / kChunkTextBytes;
    const std::uint64_t skipped = offset % kChunkTextBytes;
    const std::uint64_t asked =
        length >= kBeyondAnyObject
            ? kToEnd
            : ((skipped + std::max<std::uint64_t>(length, 1) - 1) / kChunkTextBytes + 1) *
                  kSealedChunkBytes;
    FIRN_TRY_ASSIGN(std::string sealed, store_->Get(name, first * kSealedChunkBytes, asked));
    if (sealed.empty() && first > 0) {
      FIRN_TRY(RequireEndBefore(name, first));
      return sealed;
    }
    FIRN_TRY_ASSIGN(std::string text, Decrypt(name, first, std::move(sealed), asked));
    text.erase(0, skipped);
    text.resize(std::min<std::uint64_t>(text.size(), length));
    return text;
  }

  Result<std::vector<ObjectInfo>> List(std::string_view prefix, std::string_view after,
                                       std::size_t limit) override {
    std::vector<ObjectInfo> found;
    std::string last(after);
    for (bool has_more = true; has_more && found.size() < limit;) {
      const std::size_t wanted = limit - found.size();
      FIRN_TRY_ASSIGN(std::vector<ObjectInfo> page, store_->List(prefix, last, wanted));
      has_more = page.size() == wanted;
      last = has_more ? page.back().name : "";
      for (ObjectInfo& object : page) {
        if (!object.name.starts_with(kKeyFolder)) {
          found.push_back({std::move(object.name), TextBytes(object.bytes)});
        }
      }
    }
    return found;
  }

  Result<void> Delete(std::string_view name) override {
    FIRN_TRY(CheckCall(name));
    return store_->Delete(name);
  }

  std::string Url() const override { return std::string(kEncryptedUrlPrefix) + store_->Url(); }
  std::optional<std::chrono::milliseconds> ServerTime() const override {
    return store_->ServerTime();
  }

 private:
  Error At(std::string_view name, const Error& cause) const {
    return {cause.code, store_->Url() + "/" + std::string(name) + ": " + cause.context};
  }

  Result<void> CheckCall(std::string_view name) const {
    if (keys_.is_inherited()) {
      return At(name, {ErrorCode::kClosed, "the store was opened before a fork: open it again"});
    }
    if (name.starts_with(kKeyFolder)) {
      return At(name, {ErrorCode::kInvalidArgument,
                       "the name is reserved: is the store encrypted twice?"});
    }
    return CheckObjectName(*store_, name);
  }

  Result<std::string> Decrypt(std::string_view name, std::uint64_t first, std::string sealed,
                              std::uint64_t asked) {
    const Result<std::uint64_t> id = KeyIdOf(sealed);
    if (!id) {
      FIRN_TRY(keys_->RejectPlainArchive());
      return At(name, id.error());
    }
    Result<OptionalKey> found = keys_->Find(*id);
    if (!found && IsOffline(kKeyFolder, found.error())) {
      return At(name, found.error());  // The object is as unreadable as its data key.
    }
    FIRN_TRY_ASSIGN(const OptionalKey key, std::move(found));
    if (!key) {
      return At(name, {ErrorCode::kCorruption, "was changed, or its key objects " +
                                                   std::string(kKeyFolder) + KeyIdText(*id) +
                                                   "-* are missing or damaged"});
    }
    if (sealed.size() < asked && sealed.size() % kSealedChunkBytes == 0) {
      return At(name, {ErrorCode::kCorruption, "is truncated"});
    }
    FIRN_TRY_ASSIGN(ChunkCipher cipher, ChunkCipher::Create(*key, name, sealed));
    Result<std::string> text = cipher.Open(first, std::move(sealed));
    return text ? std::move(text) : At(name, text.error());
  }

  // An empty answer does not tell the end from a truncation. Only the last chunk does.
  Result<void> RequireEndBefore(std::string_view name, std::uint64_t index) {
    FIRN_TRY_ASSIGN(const std::vector<ObjectInfo> listed, store_->List(name, "", 1));
    const bool is_listed = !listed.empty() && listed.front().name == name;
    const std::uint64_t last = is_listed ? listed.front().bytes / kSealedChunkBytes : 0;
    FIRN_TRY_ASSIGN(std::string sealed,
                    store_->Get(name, last * kSealedChunkBytes, kSealedChunkBytes));
    if ((last >= index && !sealed.empty()) || sealed.size() == kSealedChunkBytes) {
      return At(name, {ErrorCode::kIo, "was replaced while it was read"});
    }
    FIRN_TRY(Decrypt(name, last, std::move(sealed), kSealedChunkBytes));
    return {};
  }

  const std::shared_ptr<ObjectStore> store_;
  const RandomSource random_;
  ForkSafe<KeyRing> keys_;
};

}  // namespace

std::shared_ptr<ObjectStore> WithKey(std::shared_ptr<ObjectStore> store, const OptionalKey& key,
                                     const RandomSource& random) {
  if (!key) {
    return store;
  }
  return std::make_shared<EncryptedStore>(std::move(store), *key, random);
}

}  // namespace firn::encryption

namespace firn {

Result<std::shared_ptr<ObjectStore>> OpenEncryptedStore(std::shared_ptr<ObjectStore> store,
                                                        std::string_view key) {
  if (store == nullptr) {
    return Error{ErrorCode::kInvalidArgument, "the store is null"};
  }
  FIRN_TRY_ASSIGN(const encryption::Key user_key, encryption::Key::Of(key));
  return encryption::WithKey(std::move(store), user_key);
}

}  // namespace firn
