// SPDX-License-Identifier: Apache-2.0
#include "archive/encryption/chunks.h"

#include <algorithm>
#include <cstring>

#include "archive/stores/archive_marks.h"
#include "base/check.h"
#include "base/coding.h"

namespace firn::encryption {
namespace {

constexpr std::uint8_t kEncryptionVersion = 1;

Error NotAuthentic(std::uint64_t index) {
  return {ErrorCode::kCorruption, "fails authentication in chunk " + std::to_string(index) +
                                      ": it was changed, truncated or renamed"};
}

}  // namespace

std::uint64_t TextBytes(std::uint64_t sealed_bytes) {
  const std::uint64_t overhead = (sealed_bytes / kSealedChunkBytes + 1) * kChunkOverhead;
  return sealed_bytes - std::min(overhead, sealed_bytes);
}

Result<std::string> NewHeader(const Key& key, const RandomSource& random) {
  std::string header(kEncryptedMagic);
  PutLittle(header, kEncryptionVersion);
  PutLittle(header, static_cast<std::uint8_t>(~kEncryptionVersion));
  PutLittle(header, key.id);
  FIRN_TRY_ASSIGN(const std::string salt, random(kChunkHeaderBytes - header.size()));
  return header + salt;
}

Result<std::uint64_t> KeyIdOf(std::string_view sealed) {
  if (!kEncryptedMagic.starts_with(sealed.substr(0, kEncryptedMagic.size()))) {
    return Error{ErrorCode::kCorruption, "is not encrypted, or has a damaged header"};
  }
  if (sealed.size() < kChunkHeaderBytes) {
    return Error{ErrorCode::kCorruption, "is truncated"};
  }
  Decoder in(sealed.substr(kEncryptedMagic.size()));
  const auto version = in.Little<std::uint8_t>();
  if ((in.Little<std::uint8_t>() ^ version) != UINT8_MAX) {
    return Error{ErrorCode::kCorruption, "has a damaged header"};
  }
  if (version != kEncryptionVersion) {
    return Error{ErrorCode::kUnsupported, "has encryption format " + std::to_string(version) +
                                              ", but this release reads only format " +
                                              std::to_string(kEncryptionVersion)};
  }
  return in.Little<std::uint64_t>();
}

Result<ChunkCipher> ChunkCipher::Create(const Key& key, std::string_view name,
                                        std::string_view sealed) {
  FIRN_TRY(KeyIdOf(sealed));
  std::string header(sealed.substr(0, kChunkHeaderBytes));
  FIRN_TRY_ASSIGN(const std::string secret, HmacSha256(key.secret, header + std::string(name)));
  FIRN_TRY_ASSIGN(std::unique_ptr<Aead> aead, Aead::Create(secret));
  return ChunkCipher(std::move(header), std::move(aead));
}

Result<void> ChunkCipher::Seal(std::uint64_t index, std::string_view text, std::string& out) {
  out += header_;
  const std::size_t start = out.size();
  out.resize(start + text.size() + kTagBytes);
  return aead_->Seal(index, text, out.data() + start);
}

Result<std::string> ChunkCipher::Open(std::uint64_t first_index, std::string sealed) {
  std::size_t text_end = 0;
  for (std::size_t start = 0; start < sealed.size(); start += kSealedChunkBytes) {
    const std::uint64_t index = first_index + start / kSealedChunkBytes;
    const std::string_view chunk = std::string_view(sealed).substr(start, kSealedChunkBytes);
    if (chunk.size() < kChunkOverhead || !chunk.starts_with(header_)) {
      return NotAuthentic(index);
    }
    char* const body = sealed.data() + start + kChunkHeaderBytes;
    FIRN_TRY_ASSIGN(const bool is_authentic,
                    aead_->Open(index, {body, chunk.size() - kChunkHeaderBytes}));
    if (!is_authentic) {
      return NotAuthentic(index);
    }
    std::memmove(sealed.data() + text_end, body, chunk.size() - kChunkOverhead);
    text_end += chunk.size() - kChunkOverhead;
  }
  sealed.resize(text_end);
  return sealed;
}

Result<WrappedKey> WrappedKey::Open(const Key& user_key, std::string_view name,
                                    std::string_view sealed) {
  FIRN_TRY_ASSIGN(ChunkCipher cipher, ChunkCipher::Create(user_key, name, sealed));
  if (sealed.size() != kBytes) {
    return NotAuthentic(0);
  }
  FIRN_TRY_ASSIGN(const std::string text, cipher.Open(0, std::string(sealed)));
  Decoder in(text);
  FIRN_TRY_ASSIGN(Key data_key, Key::Of(in.Bytes(kSecretBytes)));
  return WrappedKey{std::move(data_key), in.Little<std::uint64_t>()};
}

Result<std::string> WrappedKey::Seal(const Key& user_key, std::string_view name,
                                     const RandomSource& random) const {
  FIRN_TRY_ASSIGN(const std::string header, NewHeader(user_key, random));
  FIRN_TRY_ASSIGN(ChunkCipher cipher, ChunkCipher::Create(user_key, name, header));
  std::string text = key.secret;
  PutLittle(text, origin);
  std::string sealed;
  FIRN_TRY(cipher.Seal(0, text, sealed));
  return sealed;
}

}  // namespace firn::encryption
