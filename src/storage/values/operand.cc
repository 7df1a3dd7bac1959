// SPDX-License-Identifier: Apache-2.0
#include "storage/values/operand.h"

#include <algorithm>
#include <charconv>
#include <utility>

#include "base/coding.h"
#include "base/printable.h"
#include "storage/keyspace.h"

namespace firn {
namespace {

// One that does the work of several has this bit in its first byte, and the sequence of the oldest
// after it.
constexpr std::uint8_t kCombined = 0x80;
constexpr std::size_t kCombinedHeadBytes = 1 + sizeof(std::uint64_t);
// One that has times has this bit. They follow, and in a combined one parts of it after them.
constexpr std::uint8_t kHasTimes = 0x40;

// So many parts of a combined operand were written at times known to the millisecond.
constexpr std::size_t kExactParts = 16;
// An operand with more is not copied for every one that follows.
constexpr std::size_t kPartsAtOnceMax = 32;

// Text that is no number counts as 0.
std::int64_t NumberIn(std::string_view text) {
  std::int64_t number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  return error == std::errc() && end == text.data() + text.size() ? number : 0;
}

// Wraps around.
std::string Sum(std::string_view a, std::string_view b) {
  return std::to_string(static_cast<std::int64_t>(static_cast<std::uint64_t>(NumberIn(a)) +
                                                  static_cast<std::uint64_t>(NumberIn(b))));
}

std::uint8_t FlagsOf(std::string_view operand) {
  return operand.empty() ? std::uint8_t{0} : static_cast<std::uint8_t>(operand.front());
}

bool IsCombined(std::string_view operand) {
  return operand.size() >= kCombinedHeadBytes && (FlagsOf(operand) & kCombined) != 0;
}

struct Operand {
  OperandKind kind = OperandKind{0x3F};  // Unknown.
  bool has_times = false;
  bool is_combined = false;
  UnixTime written{0};
  std::uint64_t lifetime = 0;  // One more than it is; 0: none.
  std::string_view body;
};

Operand Parse(std::string_view bytes) {
  if (bytes.empty()) {
    return {};
  }
  Operand operand{.kind = static_cast<OperandKind>(FlagsOf(bytes) & ~(kCombined | kHasTimes)),
                  .has_times = HasTimes(bytes),
                  .is_combined = IsCombined(bytes),
                  .body = bytes.substr(IsCombined(bytes) ? kCombinedHeadBytes : 1)};
  if (operand.has_times) {
    Decoder in(operand.body);
    operand.written = UnixTime(in.Little<std::uint64_t>());
    operand.lifetime = in.Varint();
    operand.body = in.rest();
    if (!in.ok()) {
      return {};
    }
  }
  return operand;
}

void PutTimes(std::string& out, UnixTime written, std::uint64_t lifetime) {
  PutLittle(out, static_cast<std::uint64_t>(written.count()));
  PutVarint(out, lifetime);
}

std::string Encode(const Operand& operand) {
  std::string out(1, static_cast<char>(static_cast<std::uint8_t>(operand.kind) | kHasTimes));
  PutTimes(out, operand.written, operand.lifetime);
  return out.append(operand.body);
}

// Calls `visit(written, bytes)` for what was written at one time, the oldest first, until it
// returns false. Returns whether it never did.
template <typename Visit>
bool VisitParts(const Operand& operand, UnixTime now, Visit&& visit) {
  if (!operand.has_times || !operand.is_combined) {
    return visit(operand.has_times ? operand.written : now, operand.body);
  }
  for (Decoder in(operand.body); !in.done();) {
    const UnixTime age(in.Varint());
    const std::string_view bytes = in.String();
    if (!in.ok() || !visit(operand.written - age, bytes)) {
      return false;
    }
  }
  return true;
}

bool ApplyPart(std::string_view key, ChangingValue& value, OperandKind kind, std::string_view bytes,
               const MergeFunction& function) {
  switch (kind) {
    case OperandKind::kFunction:
      if (function) {
        value.bytes = function(
            UserKeyOf(key),
            value.bytes ? std::optional<std::string_view>(*value.bytes) : std::nullopt, bytes);
      }
      return static_cast<bool>(function);
    case OperandKind::kAdd: value.bytes = Sum(value.bytes.value_or(""), bytes); return true;
    case OperandKind::kAppend:
      value.bytes = std::move(value.bytes).value_or(std::string());
      value.bytes->append(bytes);
      return true;
  }
  return false;
}

}  // namespace

std::string EncodeOperand(OperandKind kind, std::string_view operand) {
  return std::string(1, static_cast<char>(kind)).append(operand);
}

bool HasTimes(std::string_view operand) { return (FlagsOf(operand) & kHasTimes) != 0; }

std::string WithWritingTime(std::string_view operand, UnixTime written) {
  Operand parsed = Parse(operand);
  parsed.written = written;
  return Encode(parsed);
}

std::string WithLifetime(std::string_view operand, std::chrono::milliseconds lifetime) {
  Operand parsed = Parse(operand);
  parsed.lifetime = 1 + static_cast<std::uint64_t>(std::max<std::int64_t>(lifetime.count(), 0));
  return Encode(parsed);
}

PlainOperand WithoutTimes(std::string_view operand) {
  const Operand parsed = Parse(operand);
  return {.kind = parsed.kind, .bytes = parsed.body};
}

SequenceNumber FirstOf(std::string_view operand, SequenceNumber own) {
  return IsCombined(operand) ? SequenceNumber{LoadLittle<std::uint64_t>(operand.data() + 1)} : own;
}

ChangingValue ChangingValue::Of(Kind kind, std::string_view stored) {
  switch (kind) {
    case Kind::kPut: return {.bytes = std::string(stored)};
    case Kind::kPutWithExpiry:
      return {.bytes = std::string(WithoutExpiry(stored)), .expires = ExpiryOf(stored)};
    default: return {};
  }
}

bool ApplyOperand(std::string_view key, ChangingValue& value, std::string_view bytes,
                  const MergeContext& context) {
  const Operand operand = Parse(bytes);
  return VisitParts(operand, context.now, [&](UnixTime written, std::string_view part) {
    if (value.IsExpired(written)) {
      value = {};
    }
    if (!value.bytes && operand.lifetime > 0) {
      value.expires = EndAfter(written, std::chrono::milliseconds(operand.lifetime - 1));
    }
    return ApplyPart(key, value, operand.kind, part, context.function);
  });
}

Result<void> ApplyOperands(std::string_view key, ChangingValue& value,
                           const std::vector<std::string>& newest_first,
                           const MergeContext& context) {
  for (auto operand = newest_first.rbegin(); operand != newest_first.rend(); ++operand) {
    if (!ApplyOperand(key, value, *operand, context)) {
      return Error{
          ErrorCode::kUnsupported,
          "key \"" + Printable(UserKeyOf(key), 64) +
              "\": its value needs Callbacks::merge, without which the database was opened"};
    }
  }
  return {};
}

bool OperandCombiner::Take(std::string_view bytes, SequenceNumber sequence) {
  const Operand operand = Parse(bytes);
  if (count_ == 0) {
    only_.assign(bytes);
    kind_ = operand.kind;
    has_times_ = operand.has_times;
    lifetime_ = operand.lifetime;
    first_ = FirstOf(bytes, sequence);
  } else if (operand.kind != kind_ || operand.has_times != has_times_ ||
             operand.lifetime != lifetime_ ||
             (kind_ != OperandKind::kAdd && kind_ != OperandKind::kAppend)) {
    return false;
  }
  ++count_;
  return VisitParts(operand, {}, [this](UnixTime written, std::string_view part) {
    Add({.written = written, .bytes = std::string(part)});
    return true;
  });
}

void OperandCombiner::Join(Part& older, Part newer) const {
  older.written = std::max(older.written, newer.written);
  if (kind_ == OperandKind::kAdd) {
    older.bytes = Sum(older.bytes, newer.bytes);
  } else {
    older.bytes.append(newer.bytes);
  }
}

void OperandCombiner::Add(Part part) {
  if (!parts_.empty() && part.written <= parts_.back().written) {  // Clocks may be set back.
    Join(parts_.back(), std::move(part));
    return;
  }
  parts_.push_back(std::move(part));
  if (parts_.size() <= kExactParts + 1) {
    return;
  }
  using std::chrono::floor;
  using std::chrono::seconds;
  const auto newer = parts_.end() - static_cast<std::ptrdiff_t>(kExactParts) - 1;
  const auto older = newer - 1;
  if (floor<seconds>(older->written) == floor<seconds>(newer->written)) {
    Join(*older, std::move(*newer));
    parts_.erase(newer);
  }
}

std::string OperandCombiner::Finish() {
  const std::vector<Part> parts = std::exchange(parts_, {});
  if (std::exchange(count_, 0) < 2) {
    return std::move(only_);
  }
  const int flags = static_cast<int>(kind_) | kCombined | (has_times_ ? kHasTimes : 0);
  std::string out(1, static_cast<char>(flags));
  PutLittle(out, first_.value);
  if (!has_times_) {
    return out.append(parts.front().bytes);
  }
  const UnixTime written = parts.back().written;
  PutTimes(out, written, lifetime_);
  for (const Part& part : parts) {
    PutVarint(out, static_cast<std::uint64_t>((written - part.written).count()));
    PutString(out, part.bytes);
  }
  return out;
}

std::optional<std::string> CombineOperands(std::string_view older, SequenceNumber sequence,
                                           std::string_view newer) {
  OperandCombiner combiner;
  if (!combiner.Take(older, sequence) || combiner.part_count() >= kPartsAtOnceMax ||
      !combiner.Take(newer, sequence.Next())) {
    return std::nullopt;
  }
  return combiner.Finish();
}

}  // namespace firn
