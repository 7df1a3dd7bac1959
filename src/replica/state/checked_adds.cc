// SPDX-License-Identifier: Apache-2.0
#include "replica/state/checked_adds.h"

#include <map>
#include <optional>
#include <string>
#include <utility>

#include "base/check.h"
#include "format/addition.h"
#include "format/operand.h"

namespace firn {
namespace {

std::optional<UnixTime> ExpiryOfNewValue(const Mutation& mutation, UnixTime now) {
  switch (mutation.expiry) {
    case Mutation::Expiry::kAt: return mutation.time;
    case Mutation::Expiry::kAfter: return EndAfter(now, mutation.time);
    default: return std::nullopt;
  }
}

class AddChecker {
 public:
  AddChecker(const EncodedMutations& mutations, const AddSetting& setting) : setting_(setting) {
    mutations.ForEach([this](const Mutation& mutation) {
      if (mutation.kind == Mutation::Kind::kAdd) {
        ++adds_left_[KeyOf(mutation)];
        values_.try_emplace(KeyOf(mutation));
      }
    });
  }

  Result<void> Follow(Mutation mutation) {
    if (mutation.span.is_range) {
      DeleteRange(mutation.span);
      return {};
    }
    const auto adds_left = adds_left_.find(KeyOf(mutation));
    if (adds_left == adds_left_.end() || adds_left->second == 0) {
      return {};
    }
    std::optional<MergeResult>& value =
        values_.try_emplace(KeyOf(mutation), MergeResult{}).first->second;
    if (mutation.kind == Mutation::Kind::kDelete) {
      value = MergeResult{};
      return {};
    }
    const bool is_put = mutation.kind == Mutation::Kind::kPut;
    if (!value && !is_put) {
      FIRN_TRY_ASSIGN(value, ReadStored(mutation.span));
    }
    if (is_put || !value || !value->IsLive(setting_.now)) {
      if (setting_.resolve_expiry) {
        setting_.resolve_expiry(mutation);
      }
      value = MergeResult{.expires = ExpiryOfNewValue(mutation, setting_.now)};
    }
    if (mutation.kind == Mutation::Kind::kAdd) {
      --adds_left->second;
      Add(mutation, *value);
    } else {
      (value->bytes ? *value->bytes : value->bytes.emplace()).append(mutation.value);
    }
    return {};
  }

  AddVerdict& verdict() { return verdict_; }

 private:
  using Key = std::pair<std::uint32_t, std::string_view>;

  static Key KeyOf(const Mutation& mutation) {
    return {mutation.span.keyspace, mutation.span.start};
  }

  // Erasing the keys keeps many range deletes from visiting them again and again.
  void DeleteRange(const Span& range) {
    auto key = values_.lower_bound({range.keyspace, range.start});
    while (key != values_.end() && key->first.first == range.keyspace &&
           (!range.end || key->first.second < *range.end)) {
      key = values_.erase(key);
    }
  }

  Result<MergeResult> ReadStored(const Span& key) const {
    FIRN_TRY_ASSIGN(TracedRead read, setting_.read(StoredKeyOf(key.keyspace, key.start)));
    const UnixTime expires = read.trace.expires;
    return MergeResult{.bytes = std::move(read.value),
                       .expires = expires != UnixTime{0} ? std::optional(expires) : std::nullopt};
  }

  void Add(const Mutation& add, MergeResult& value) {
    const std::string_view key = add.span.start;
    const Result<Addition> addition = DecideAdd(key, value.bytes, IntegerOrZero(add.value));
    if (!addition) {
      verdict_.code = DecideAdd(key, value.bytes, 0) ? Outcome::Code::kSumOverflows
                                                     : Outcome::Code::kNotAnInteger;
      verdict_.key = key;
      return;
    }
    verdict_.adds.push_back({.sum = addition->sum,
                             .expires = value.expires.value_or(UnixTime{0}),
                             .was_padded = addition->bare_value.has_value()});
    verdict_.key = addition->bare_value ? key : verdict_.key;
    value.bytes = std::to_string(addition->sum);
  }

  const AddSetting& setting_;
  std::map<Key, std::uint64_t> adds_left_;
  // Nullopt stands for the stored value, which is unread. A range delete has removed absent keys.
  std::map<Key, std::optional<MergeResult>> values_;
  AddVerdict verdict_;
};

}  // namespace

Result<AddVerdict> CheckAdds(const EncodedMutations& mutations, const AddSetting& setting) {
  AddChecker checker(mutations, setting);
  for (Decoder in(mutations.bytes);
       !in.done() && checker.verdict().code == Outcome::Code::kApplied;) {
    FIRN_TRY(checker.Follow(EncodedMutations::TakeCheckedMutation(in)));
  }
  return std::move(checker.verdict());
}

}  // namespace firn
