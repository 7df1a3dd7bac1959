// SPDX-License-Identifier: Apache-2.0
#include "format/operand.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/coding.h"
#include "base/printable.h"
#include "format/addition.h"
#include "format/keyspace.h"
#include "format/merge_failure.h"

namespace firn {
namespace {

// Flags a combined operand. The sequence of its oldest part follows the first byte.
constexpr std::uint8_t kCombined = 0x80;
constexpr std::size_t kCombinedHeadBytes = 1 + sizeof(std::uint64_t);
// Flags an operand with timestamps. They come next, followed by the parts if it is combined.
constexpr std::uint8_t kHasTimes = 0x40;
constexpr std::size_t kTimesBytesMax = 18;

// Wraps around.
std::string Sum(std::string_view a, std::string_view b) {
  return std::to_string(static_cast<std::int64_t>(static_cast<std::uint64_t>(IntegerOrZero(a)) +
                                                  static_cast<std::uint64_t>(IntegerOrZero(b))));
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
  std::uint64_t lifetime = 0;  // The lifetime plus one; 0 means none.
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

// Calls `visit(written, bytes)` for each part, oldest first. Stops and returns false if `visit`
// does, or if a part is malformed.
template <typename Visit>
bool VisitParts(const Operand& operand, UnixTime now, Visit&& visit) {
  if (!operand.has_times || !operand.is_combined) {
    return visit(operand.has_times ? operand.written : now, operand.body);
  }
  UnixTime written = operand.written;
  for (Decoder in(operand.body); !in.done();) {
    written = UnixTime(static_cast<std::uint64_t>(written.count()) + in.Varint());
    const std::string_view bytes = in.String();
    if (!in.ok() || !visit(written, bytes)) {
      return false;
    }
  }
  return true;
}

// Applies the parts of operands to one value, oldest first.
class PartApplier {
 public:
  PartApplier(MergeResult& value, const MergeContext& context) : value_(value), context_(context) {}

  bool Apply(const Operand& operand, UnixTime written, std::string_view part) {
    if (value_.IsExpired(written)) {
      value_ = {};
      pending_ = {};
    }
    if (!value_.bytes && pending_.empty() && operand.lifetime > 0) {
      value_.expires = EndAfter(written, std::chrono::milliseconds(operand.lifetime - 1));
    }
    switch (operand.kind) {
      case OperandKind::kFunction:
        if (context_.merge_operator == nullptr) {
          return false;
        }
        context_.merge_operator->associative ? pending_.AddNewer(part, context_) : Merge(part);
        return true;
      case OperandKind::kAdd:
        ApplyPending();
        value_.bytes = Sum(value_.bytes ? *value_.bytes : std::string_view(), part);
        return true;
      case OperandKind::kUncommittedAdd: ApplyPending(); return AddChecked(part);
      case OperandKind::kAppend:
        ApplyPending();
        (value_.bytes ? *value_.bytes : value_.bytes.emplace()).append(part);
        return true;
    }
    return false;
  }

  void ApplyPending() {
    if (!pending_.empty()) {
      Merge(pending_.Finish(context_));
    }
  }

  const Result<void>& refusal() const { return refusal_; }

 private:
  bool AddChecked(std::string_view number) {
    const Result<Addition> addition =
        context_.skips_value
            ? Addition{}
            : DecideAdd(UserKeyOf(context_.key), value_.bytes, IntegerOrZero(number));
    if (!addition) {
      refusal_ = addition.error();
      return false;
    }
    value_.bytes = std::to_string(addition->sum);
    return true;
  }

  void Merge(std::string_view operand) {
    value_.bytes = context_.merge_operator->merge(UserKeyOf(context_.key), value_.bytes, operand);
  }

  MergeResult& value_;
  const MergeContext& context_;
  PairwiseFolder pending_;
  Result<void> refusal_;
};

}  // namespace

std::string EncodeOperand(OperandKind kind, std::string_view operand) {
  return std::string(1, static_cast<char>(kind)).append(operand);
}

bool HasTimes(std::string_view operand) { return (FlagsOf(operand) & kHasTimes) != 0; }

std::string AsUncommittedAdd(std::string_view operand) {
  const int flags = static_cast<int>(OperandKind::kUncommittedAdd) | (FlagsOf(operand) & kHasTimes);
  return std::string(1, static_cast<char>(flags)).append(operand.substr(1));
}

std::string WithWriteTime(std::string_view operand, UnixTime written) {
  Operand parsed = Parse(operand);
  parsed.written = written;
  return Encode(parsed);
}

std::optional<UnixTime> WriteTimeOf(std::string_view operand) {
  return HasTimes(operand) ? std::optional(Parse(operand).written) : std::nullopt;
}

std::optional<std::chrono::milliseconds> LifetimeOf(std::string_view operand) {
  const std::uint64_t stored = Parse(operand).lifetime;
  return stored > 0 ? std::optional(std::chrono::milliseconds(stored - 1)) : std::nullopt;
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

MergeResult MergeResult::Of(Kind kind, std::string_view stored) {
  switch (kind) {
    case Kind::kPut: return {.bytes = std::string(stored)};
    case Kind::kPutWithExpiry:
      return {.bytes = std::string(WithoutExpiry(stored)), .expires = ExpiryOf(stored)};
    default: return {};
  }
}

Result<void> ApplyOperands(MergeResult& value, std::span<const std::string_view> newest_first,
                           const MergeContext& context) try {
  PartApplier applier(value, context);
  for (auto bytes = newest_first.rbegin(); bytes != newest_first.rend(); ++bytes) {
    const Operand operand = Parse(*bytes);
    if (!VisitParts(operand, context.now, [&](UnixTime written, std::string_view part) {
          return applier.Apply(operand, written, part);
        })) {
      FIRN_TRY(applier.refusal());
      return Error{ErrorCode::kUnsupported,
                   "key \"" + Printable(UserKeyOf(context.key), 64) +
                       "\": no merge operator: reopen the database with Callbacks::merge set"};
    }
  }
  applier.ApplyPending();
  return {};
} catch (const MergeFailure& failure) {
  return Error{ErrorCode::kUnsupported,
               "key \"" + Printable(UserKeyOf(context.key), 64) +
                   "\": the merge operator failed: " + failure.what() +
                   ": overwrite the key, or reopen the database with a corrected operator"};
}

void PairwiseFolder::AddNewer(std::string_view operand, const MergeContext& context) {
  subtrees_.emplace_back(operand);
  for (std::uint64_t carries = count_++; carries % 2 == 1; carries /= 2) {
    FoldLastPair(context);
  }
}

std::string PairwiseFolder::Finish(const MergeContext& context) {
  while (subtrees_.size() > 1) {
    FoldLastPair(context);
  }
  std::string folded = std::move(subtrees_.front());
  subtrees_.clear();
  count_ = 0;
  return folded;
}

void PairwiseFolder::FoldLastPair(const MergeContext& context) {
  std::string& older = subtrees_[subtrees_.size() - 2];
  older = context.merge_operator->merge(UserKeyOf(context.key), older, subtrees_.back());
  subtrees_.pop_back();
}

bool OperandCombiner::IsAssociative() const {
  return kind_ == OperandKind::kFunction
             ? context_.merge_operator != nullptr && context_.merge_operator->associative
             : kind_ == OperandKind::kAdd || kind_ == OperandKind::kAppend;
}

bool OperandCombiner::AddNewer(std::string_view bytes, SequenceNumber sequence) {
  const Operand operand = Parse(bytes);
  if (count_ == 0) {
    count_ = 1;
    oldest_ = bytes;
    first_ = FirstOf(bytes, sequence);
    kind_ = operand.kind;
    has_times_ = operand.has_times;
    lifetime_ = operand.lifetime;
    closed_time_ = open_time_ = operand.written;
    return true;
  }
  // An operand without times has a single part.
  if (operand.kind != kind_ || operand.has_times != has_times_ || operand.lifetime != lifetime_ ||
      (!has_times_ && !IsAssociative())) {
    return false;
  }
  if (count_++ == 1) {
    AddParts(oldest_);
  }
  AddParts(bytes);
  return true;
}

void OperandCombiner::AddParts(std::string_view operand) {
  VisitParts(Parse(operand), {}, [this](UnixTime written, std::string_view part) {
    if (part_count_ == 0 || written > open_time_ || !IsAssociative()) {
      if (part_count_++ > 0) {
        ClosePart();
      }
      open_time_ = std::max(open_time_, written);  // The clock may have been set back.
    }
    if (kind_ == OperandKind::kFunction && IsAssociative()) {
      open_folder_.AddNewer(part, context_);
    } else if (kind_ == OperandKind::kAdd && !open_part_.empty()) {
      open_part_ = Sum(open_part_, part);
    } else {
      open_part_.append(part);
    }
    return true;
  });
}

void OperandCombiner::ClosePart() {
  if (!open_folder_.empty()) {
    open_part_ = open_folder_.Finish(context_);
  }
  if (has_times_) {
    PutVarint(closed_parts_, static_cast<std::uint64_t>((open_time_ - closed_time_).count()));
    PutVarint(closed_parts_, open_part_.size());
  }
  closed_parts_.append(open_part_);
  closed_time_ = open_time_;
  open_part_.clear();
}

std::string OperandCombiner::Finish() {
  if (std::exchange(count_, 0) == 1) {
    return std::string(oldest_);
  }
  ClosePart();
  const int flags = static_cast<int>(kind_) | kCombined | (has_times_ ? kHasTimes : 0);
  std::string out;
  out.reserve(kCombinedHeadBytes + kTimesBytesMax + closed_parts_.size());
  out.push_back(static_cast<char>(flags));
  PutLittle(out, first_.value);
  if (has_times_) {
    PutTimes(out, Parse(oldest_).written, lifetime_);
  }
  out.append(closed_parts_);
  closed_parts_.clear();
  part_count_ = 0;
  return out;
}

}  // namespace firn
