// SPDX-License-Identifier: Apache-2.0
#include "archive/encryption/encrypted_stream.h"

#include "archive/stores/archive_marks.h"
#include "base/check.h"
#include "base/coding.h"

namespace firn::encryption {
namespace {

// No object has these names.
constexpr std::string_view kHeadName = "backup key";
constexpr std::string_view kBodyName = "backup data";

Result<std::uint64_t> DigestOfName(const Key& data_key, std::string_view object) {
  FIRN_TRY_ASSIGN(const std::string digest,
                  HmacSha256(data_key.secret, "name " + std::string(object)));
  return object.empty() ? 0 : LoadLittle<std::uint64_t>(digest.data()) | 1U;
}

Result<WrappedKey> OpenStreamHead(std::string_view head, const Key& key) {
  if (!kEncryptedMagic.starts_with(head.substr(0, kEncryptedMagic.size()))) {
    return Error{ErrorCode::kInvalidArgument,
                 "is not encrypted, but a key was given: decompress it if it is compressed, or "
                 "restore it without the key if you trust it"};
  }
  FIRN_TRY_ASSIGN(const std::uint64_t id, KeyIdOf(head));
  if (id != key.id) {
    return Error{ErrorCode::kInvalidArgument, "wrong key: the backup " + DescribeWrongKey(id, key)};
  }
  return WrappedKey::Open(key, kHeadName, head);
}

}  // namespace

Result<StreamEncryptor> StreamEncryptor::Create(const Key& key, std::string_view object,
                                                const RandomSource& random) {
  WrappedKey data_key;
  FIRN_TRY_ASSIGN(data_key.key, Key::Generate(random));
  FIRN_TRY_ASSIGN(data_key.origin, DigestOfName(data_key.key, object));
  FIRN_TRY_ASSIGN(std::string head, data_key.Seal(key, kHeadName, random));
  FIRN_TRY_ASSIGN(const std::string header, NewHeader(data_key.key, random));
  FIRN_TRY_ASSIGN(ChunkCipher cipher, ChunkCipher::Create(data_key.key, kBodyName, header));
  return StreamEncryptor(std::move(head), std::move(cipher));
}

Result<std::string> StreamEncryptor::Update(std::string_view text) {
  std::string sealed = std::exchange(head_, {});
  pending_ += text;
  sealed.reserve(sealed.size() + SealedBytes(pending_.size()));
  std::string_view rest = pending_;
  for (; rest.size() >= kChunkTextBytes; rest.remove_prefix(kChunkTextBytes)) {
    FIRN_TRY(cipher_.Seal(index_++, rest.substr(0, kChunkTextBytes), sealed));
  }
  pending_.erase(0, pending_.size() - rest.size());
  return sealed;
}

Result<std::string> StreamEncryptor::Finish() {
  std::string sealed = std::exchange(head_, {});
  FIRN_TRY(cipher_.Seal(index_++, pending_, sealed));
  return sealed;
}

Result<void> StreamDecryptor::TakeHead() {
  FIRN_TRY_ASSIGN(WrappedKey head, OpenStreamHead(pending_.substr(0, kStreamHeadBytes), user_key_));
  FIRN_TRY_ASSIGN(const std::uint64_t digest, DigestOfName(head.key, object_));
  if (head.origin != 0 && digest != 0 && head.origin != digest) {
    return Error{ErrorCode::kInvalidArgument,
                 "was uploaded under another name: rename it back, or join its objects into a "
                 "file and restore that"};
  }
  data_key_ = std::move(head.key);
  pending_.erase(0, kStreamHeadBytes);
  return {};
}

Result<std::string> StreamDecryptor::TakeChunks(std::size_t bytes) {
  if (!cipher_) {
    FIRN_TRY_ASSIGN(cipher_, ChunkCipher::Create(*data_key_, kBodyName, pending_));
  }
  std::string sealed = std::exchange(pending_, pending_.substr(bytes));
  sealed.resize(bytes);
  return cipher_->Open(std::exchange(index_, index_ + bytes / kSealedChunkBytes),
                       std::move(sealed));
}

Result<std::string> StreamDecryptor::Update(std::string_view sealed) {
  pending_ += sealed;
  if (!data_key_ && pending_.size() >= kStreamHeadBytes) {
    FIRN_TRY(TakeHead());
  }
  if (pending_.size() < kSealedChunkBytes) {
    return std::string();
  }
  return TakeChunks(pending_.size() - pending_.size() % kSealedChunkBytes);
}

Result<std::string> StreamDecryptor::Finish() {
  if (!data_key_) {
    FIRN_TRY(TakeHead());
  }
  if (pending_.empty()) {
    return Error{ErrorCode::kCorruption, "is truncated"};
  }
  return TakeChunks(pending_.size());
}

Result<std::string> RotateStreamHead(std::string_view head, const Key& old_key,
                                     const Key& new_key) {
  const bool is_rotated = KeyIdOf(head).value_or(old_key.id) == new_key.id;
  FIRN_TRY_ASSIGN(const WrappedKey data_key, OpenStreamHead(head, is_rotated ? new_key : old_key));
  return data_key.Seal(new_key, kHeadName, SecureRandom);
}

}  // namespace firn::encryption
