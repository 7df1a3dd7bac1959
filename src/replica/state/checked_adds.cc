// SPDX-License-Identifier: Apache-2.0
#include "replica/state/checked_adds.h"

#include <algorithm>
#include <cstddef>
#include <memory>
#include <optional>
#include <set>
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

// All other writes wait meanwhile, and a commit may have a million adds. So one sort finds their
// keys.
class AddChecker {
 public:
  AddChecker(const EncodedMutations& mutations, const AddSetting& setting) : setting_(setting) {
    std::vector<std::pair<Key, std::size_t>> adds;
    mutations.ForEach([&](const Mutation& mutation) {
      has_range_delete_ = has_range_delete_ || mutation.span.is_range;
      if (mutation.kind == Mutation::Kind::kAdd) {
        adds.emplace_back(KeyOf(mutation), adds.size());
      }
    });
    std::ranges::sort(adds);
    counter_of_add_.resize(adds.size());
    counters_.reserve(adds.size());
    verdict_.adds.reserve(adds.size());
    for (const auto& [key, index] : adds) {
      if (counters_.empty() || counters_.back().key != key) {
        counters_.push_back({.key = key});
        NoteUndeleted(counters_.back());
      }
      counters_.back().last_add = index;
      counter_of_add_[index] = &counters_.back();
    }
  }

  Result<void> Follow(Mutation mutation) {
    if (mutation.span.is_range) {
      DeleteRange(mutation.span);
      return {};
    }
    Counter* const counter = CounterOf(mutation);
    if (counter == nullptr || counter->last_add < verdict_.adds.size()) {
      return {};
    }
    NoteUndeleted(*counter);
    std::optional<MergeResult>& value = counter->value;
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
      Add(mutation, *value);
    } else {
      (value->bytes ? *value->bytes : value->bytes.emplace()).append(mutation.value);
    }
    return {};
  }

  AddVerdict& verdict() { return verdict_; }

 private:
  using Key = std::pair<std::uint32_t, std::string_view>;

  struct Counter {
    Key key;
    std::size_t last_add = 0;            // Among the commit's adds.
    std::optional<MergeResult> value{};  // Nullopt stands for the stored value, which is unread.
  };

  static Key KeyOf(const Mutation& mutation) {
    return {mutation.span.keyspace, mutation.span.start};
  }

  // Returns null if no add has the key.
  Counter* CounterOf(const Mutation& mutation) {
    if (mutation.kind == Mutation::Kind::kAdd) {
      return counter_of_add_[verdict_.adds.size()];
    }
    const auto found = std::ranges::lower_bound(counters_, KeyOf(mutation), {}, &Counter::key);
    return found != counters_.end() && found->key == KeyOf(mutation) ? &*found : nullptr;
  }

  void NoteUndeleted(Counter& counter) {
    if (has_range_delete_) {
      undeleted_.insert(&counter);
    }
  }

  void DeleteRange(const Span& range) {
    const auto first =
        std::ranges::lower_bound(counters_, Key{range.keyspace, range.start}, {}, &Counter::key);
    for (auto each = undeleted_.lower_bound(std::to_address(first));
         each != undeleted_.end() && (*each)->key.first == range.keyspace &&
         (!range.end || (*each)->key.second < *range.end);
         each = undeleted_.erase(each)) {
      (*each)->value = MergeResult{};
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
  std::vector<Counter> counters_;  // One for each key with an add, sorted.
  std::vector<Counter*> counter_of_add_;
  bool has_range_delete_ = false;
  std::set<Counter*> undeleted_;  // So that many range deletes do not visit a key again and again.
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
