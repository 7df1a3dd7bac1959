// SPDX-License-Identifier: Apache-2.0
#include "wal/operations.h"

#include <algorithm>
#include <array>
#include <chrono>

#include "base/check.h"
#include "base/coding.h"
#include "format/entry.h"
#include "format/operand.h"

namespace firn {

namespace {

// Marks the time of a kPutWithExpiry as a lifetime. No time that a batch is given has this bit.
constexpr std::uint64_t kLifetimeBit = std::uint64_t{1} << 63;

Error Damaged(const std::string& reason) {
  return {ErrorCode::kCorruption, std::string("operation: ").append(reason)};
}

Error UnknownKind(std::uint8_t kind) {
  const bool is_blob = static_cast<Kind>(kind) == Kind::kBlobReference;
  return {ErrorCode::kUnsupported, "operation: kind " + std::to_string(kind) +
                                       (is_blob ? " (blob reference)" : " (unknown)") +
                                       " needs a newer version"};
}

void EncodeHead(std::string& out, Kind kind, std::string_view key) {
  out.push_back(static_cast<char>(kind));
  PutVarint(out, key.size());
}

// Copies a batch. `replace(operation, out)` appends a replacement, or returns false to keep it.
template <typename Replace>
std::string WithValues(std::string_view operations, Replace&& replace) {
  std::string replaced;
  replaced.reserve(operations.size() + operations.size() / 2);
  while (!operations.empty()) {
    const std::string_view before = operations;
    const Result<BatchOperation> operation = DecodeOperation(operations);
    FIRN_CHECK(operation.has_value());
    if (!replace(*operation, replaced)) {
      replaced.append(before.substr(0, before.size() - operations.size()));
    }
  }
  return replaced;
}

Result<BatchOperation> DecodeRangeDelete(Decoder& decoder, std::string_view& rest) {
  const std::uint64_t lower_bytes = decoder.Varint();
  const std::uint64_t upper_bytes = decoder.Varint();
  if (decoder.ok() && (lower_bytes > kKeyBytesMax || upper_bytes > kKeyBytesMax + 1)) {
    return Damaged("range between keys of " + std::to_string(lower_bytes) + " and " +
                   std::to_string(upper_bytes) + " bytes");
  }
  const BatchOperation operation = {
      .kind = Kind::kRangeDelete,
      .key = decoder.Bytes(lower_bytes),
      .value = decoder.Bytes(upper_bytes - std::min<std::uint64_t>(upper_bytes, 1)),
      .reaches_end = upper_bytes == 0};
  if (!decoder.ok()) {
    return Damaged("ends after " + std::to_string(rest.size()) + " bytes");
  }
  rest = decoder.rest();
  return operation;
}

[[gnu::noinline]] Result<BatchOperation> DecodeAnyOperation(std::string_view& rest) {
  Decoder decoder(rest);
  auto kind = decoder.Little<std::uint8_t>();
  if (kind == static_cast<std::uint8_t>(Kind::kRangeDelete)) {
    return DecodeRangeDelete(decoder, rest);
  }
  std::size_t value_bytes_max = kValueBytesMax;
  if (kind == static_cast<std::uint8_t>(Kind::kMergeWithTimes)) {
    kind = static_cast<std::uint8_t>(Kind::kMerge);
    value_bytes_max = kStoredValueBytesMax;
  }
  // A batch's permanent put loses its prefix before it is written, and so has the limit of a put.
  const bool may_be_permanent = kind == static_cast<std::uint8_t>(Kind::kPutWithExpiry);
  if (!IsMemtableKind(static_cast<Kind>(kind))) {
    return UnknownKind(kind);
  }
  const bool has_value = static_cast<Kind>(kind) != Kind::kDelete;
  const std::uint64_t key_bytes = decoder.Varint();
  const std::uint64_t value_bytes = has_value ? decoder.Varint() : 0;
  if (decoder.ok() && key_bytes > kKeyBytesMax) {
    return Damaged("key of " + std::to_string(key_bytes) + " bytes");
  }
  if (decoder.ok() && value_bytes > value_bytes_max + (may_be_permanent ? kExpiryBytes : 0)) {
    return Damaged("value of " + std::to_string(value_bytes) + " bytes");
  }
  const BatchOperation operation = {.kind = static_cast<Kind>(kind),
                                    .key = decoder.Bytes(key_bytes),
                                    .value = decoder.Bytes(value_bytes)};
  if (!decoder.ok()) {
    return Damaged("ends after " + std::to_string(rest.size()) + " bytes");
  }
  if (value_bytes > value_bytes_max && LifetimeOf(operation) != std::chrono::milliseconds::max()) {
    return Damaged("value of " + std::to_string(value_bytes) + " bytes");
  }
  rest = decoder.rest();
  return operation;
}

}  // namespace

void EncodePut(std::string& out, std::string_view key, std::string_view value, Kind kind) {
  const Kind stored = kind == Kind::kMerge && HasTimes(value) ? Kind::kMergeWithTimes : kind;
  std::array<char, kOperationHeadBytesMax> head{static_cast<char>(stored)};
  const char* end = StoreVarint(StoreVarint(&head[1], key.size()), value.size());
  out.append(std::string_view(head.data(), end)).append(key).append(value);
}

void EncodePutUntil(std::string& out, std::string_view key, std::string_view value,
                    UnixTime expires) {
  if (expires == UnixTime::max()) {
    EncodePut(out, key, value);
  } else {
    EncodePut(out, key, WithExpiry(expires, value), Kind::kPutWithExpiry);
  }
}

void EncodePutWithLifetime(std::string& out, std::string_view key, std::string_view value,
                           std::chrono::milliseconds lifetime) {
  const auto count = static_cast<std::uint64_t>(std::max<std::int64_t>(lifetime.count(), 0));
  EncodePut(out, key, WithExpiry(UnixTime(count | kLifetimeBit), value), Kind::kPutWithExpiry);
}

std::optional<std::chrono::milliseconds> LifetimeOf(const BatchOperation& operation) {
  if (operation.kind != Kind::kPutWithExpiry) {
    return operation.kind == Kind::kMerge ? LifetimeOf(operation.value) : std::nullopt;
  }
  const auto stored = static_cast<std::uint64_t>(ExpiryOf(operation.value).count());
  return (stored & kLifetimeBit) != 0 ? std::optional(UnixTime(stored & ~kLifetimeBit))
                                      : std::nullopt;
}

std::string WithWriteTimes(std::string_view operations, UnixTime now) {
  return WithValues(operations, [now](const BatchOperation& operation, std::string& out) {
    if (operation.kind != Kind::kMerge) {
      return false;
    }
    const std::optional<std::chrono::milliseconds> lifetime = LifetimeOf(operation.value);
    std::string permanent;
    if (lifetime && EndAfter(now, *lifetime) == UnixTime::max()) {
      const PlainOperand plain = WithoutTimes(operation.value);
      permanent = EncodeOperand(plain.kind, plain.bytes);
    }
    EncodePut(out, operation.key,
              WithWriteTime(permanent.empty() ? operation.value : permanent, now), Kind::kMerge);
    return true;
  });
}

std::string WithLifetimes(std::string_view operations, UnixTime now,
                          std::chrono::milliseconds lifetime) {
  return WithValues(operations, [&](const BatchOperation& operation, std::string& out) {
    if (operation.kind == Kind::kMerge) {
      EncodePut(out, operation.key, WithLifetime(operation.value, lifetime), Kind::kMerge);
      return true;
    }
    const bool expires = operation.kind == Kind::kPutWithExpiry;
    if (expires || operation.kind == Kind::kPut) {
      const std::string_view value = expires ? WithoutExpiry(operation.value) : operation.value;
      EncodePutUntil(out, operation.key, value, EndAfter(now, lifetime));
      return true;
    }
    return false;
  });
}

void EncodeDelete(std::string& out, std::string_view key) {
  EncodeHead(out, Kind::kDelete, key);
  out.append(key);
}

// Stores the upper bound's length plus one, so that 0 can mean unbounded.
void EncodeRangeDelete(std::string& out, std::string_view lower,
                       const std::optional<std::string_view>& upper) {
  EncodeHead(out, Kind::kRangeDelete, lower);
  PutVarint(out, upper ? upper->size() + 1 : 0);
  out.append(lower).append(upper.value_or(""));
}

// A write is decoded several times, and most operations are puts. Their path needs no calls.
[[gnu::flatten]] Result<BatchOperation> DecodeOperation(std::string_view& rest) {
  Decoder decoder(rest);
  if (decoder.Little<std::uint8_t>() == static_cast<std::uint8_t>(Kind::kPut)) {
    const std::uint64_t key_bytes = decoder.Varint();
    const std::uint64_t value_bytes = decoder.Varint();
    const BatchOperation put{.key = decoder.Bytes(key_bytes), .value = decoder.Bytes(value_bytes)};
    if (decoder.ok() && key_bytes <= kKeyBytesMax && value_bytes <= kValueBytesMax) {
      rest = decoder.rest();
      return put;
    }
  }
  return DecodeAnyOperation(rest);
}

}  // namespace firn
