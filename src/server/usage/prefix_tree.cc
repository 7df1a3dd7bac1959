// SPDX-License-Identifier: Apache-2.0
#include "server/usage/prefix_tree.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

namespace firn::server {
namespace {

constexpr double kWeightPerNoiseMin = 2.5;
// Shares of all keys: the least for a prefix and for a single key, and that of a prefix which is
// divided further if no depth was asked for.
constexpr double kPrefixShareMin = 0.001;
constexpr double kKeyShareMin = 0.05;
constexpr double kDominantShare = 0.8;
// Keys are divided without separators if these leave this share of their parent unnamed.
constexpr double kUnnamedShareMin = 0.2;
constexpr std::size_t kPrefixBytesMax = 256;

// The keys in [begin, end), which start with `prefix`.
struct Branch {
  std::string_view prefix;
  std::size_t begin = 0;
  std::size_t end = 0;
  double weight = 0;
};

class PrefixFinder {
 public:
  PrefixFinder(std::span<const WeightedKey> keys, const PrefixChoice& choice)
      : keys_(keys),
        choice_(choice),
        separators_(choice.separators.empty() ? kDefaultSeparators : choice.separators),
        root_(BranchOf(choice.prefix)) {}

  // Returns the heaviest prefixes. Of two with the same keys, the outer one comes first.
  std::vector<Branch> Find() {
    Divide(root_, {.listed = std::max(choice_.depth, 1), .all = kPrefixDepthMax}, true);
    std::vector<Branch> found;
    found.reserve(found_.size());
    for (const auto& [prefix, branch] : found_) {
      found.push_back(branch);
    }
    std::ranges::sort(
        found, {}, [](const Branch& branch) { return std::pair(-branch.weight, branch.prefix); });
    found.resize(std::min(found.size(), choice_.limit));
    return found;
  }

 private:
  // How many more levels to list, and to visit.
  struct Levels {
    int listed;
    int all;
  };

  Branch BranchOf(std::string_view prefix) const {
    const auto first = std::ranges::lower_bound(keys_, prefix, {}, &WeightedKey::key);
    Branch branch{.prefix = prefix, .begin = static_cast<std::size_t>(first - keys_.begin())};
    for (branch.end = branch.begin;
         branch.end < keys_.size() && keys_[branch.end].key.starts_with(prefix); ++branch.end) {
      branch.weight += keys_[branch.end].weight;
    }
    return branch;
  }

  bool IsSignificant(std::span<const WeightedKey> keys, double share_min) const {
    double weight = 0;
    double noise = 0;
    for (const WeightedKey& each : keys) {
      weight += each.weight;
      noise = std::max(noise, each.noise);
    }
    return weight > kWeightPerNoiseMin * noise && weight >= share_min * root_.weight;
  }

  // Returns the key up to the separator that ends the level after `parent`, or "" if there is none.
  // Leading separators end no level, so the first level of "/a/b" is "/a/".
  std::string_view NextLevelOf(std::string_view key, std::string_view parent) const {
    const bool is_within_level = !parent.empty() && !separators_.contains(parent.back());
    const std::size_t name =
        is_within_level ? parent.size() : key.find_first_not_of(separators_, parent.size());
    const std::size_t end = key.substr(0, kPrefixBytesMax).find_first_of(separators_, name);
    return key.substr(0, end == std::string_view::npos ? 0 : end + 1);
  }

  // `guesses`: whether keys without a significant level are divided where they differ.
  void Divide(const Branch& parent, Levels levels, bool guesses) {
    if (levels.listed == 0 || levels.all == 0) {
      return;
    }
    std::vector<WeightedKey> unnamed;
    double unnamed_weight = 0;
    for (std::size_t begin = parent.begin, end = begin; begin < parent.end; begin = end) {
      const std::string_view key = keys_[begin].key;
      const std::string_view level = NextLevelOf(key, parent.prefix);
      while (end < parent.end &&
             (level.empty() ? keys_[end].key == key : keys_[end].key.starts_with(level))) {
        ++end;
      }
      const auto group = keys_.subspan(begin, end - begin);
      if (key.size() == parent.prefix.size()) {
        continue;
      }
      if (!level.empty() && IsSignificant(group, kPrefixShareMin)) {
        Visit(level, levels, false);
      } else if (level.empty() && IsSignificant(group, kKeyShareMin)) {
        Visit(key.substr(0, kPrefixBytesMax), {.listed = levels.listed, .all = 1}, false);
      } else {
        for (const WeightedKey& each : group) {
          unnamed.push_back(each);
          unnamed_weight += each.weight;
        }
      }
    }
    if (guesses && unnamed_weight >= kUnnamedShareMin * parent.weight) {
      DivideByNextByte(parent, unnamed, levels);
    }
  }

  void DivideByNextByte(const Branch& parent, std::span<const WeightedKey> keys, Levels levels) {
    const std::size_t at = parent.prefix.size();
    for (std::size_t begin = 0, end = 0; begin < keys.size() && at < kPrefixBytesMax; begin = end) {
      const std::string_view first = keys[begin].key.substr(0, kPrefixBytesMax);
      while (end < keys.size() && keys[end].key[at] == first[at]) {
        ++end;
      }
      if (IsSignificant(keys.subspan(begin, end - begin), kPrefixShareMin)) {
        const auto differs = std::ranges::mismatch(first, keys[end - 1].key).in1;
        Visit(first.substr(0, static_cast<std::size_t>(differs - first.begin())), levels, true);
      }
    }
  }

  // The caller may be able to read prefixes below one that it cannot read.
  void Visit(std::string_view prefix, Levels levels, bool guesses) {
    if (prefix.size() <= choice_.prefix.size() || !visited_.insert(prefix).second) {
      return;
    }
    const Branch branch = BranchOf(prefix);
    const bool is_readable = !choice_.may_read || choice_.may_read(prefix);
    if (is_readable) {
      found_.emplace(prefix, branch);
    }
    const bool is_dominant = choice_.depth == 0 && branch.weight >= kDominantShare * root_.weight;
    Divide(branch,
           {.listed = levels.listed - (is_readable && !is_dominant ? 1 : 0), .all = levels.all - 1},
           guesses || !is_readable);
  }

  const std::span<const WeightedKey> keys_;
  const PrefixChoice& choice_;
  const std::string_view separators_;
  const Branch root_;
  std::set<std::string_view> visited_;
  std::map<std::string_view, Branch> found_;
};

// Appends the branches that no other one of `heaviest_first` contains, each with its own.
void AppendInTreeOrder(const std::vector<Branch>& heaviest_first, int depth,
                       std::vector<ChosenPrefix>& chosen) {
  for (const Branch& branch : heaviest_first) {
    std::vector<Branch> inner;
    bool is_outermost = true;
    for (const Branch& other : heaviest_first) {
      if (other.prefix.size() > branch.prefix.size() && other.prefix.starts_with(branch.prefix)) {
        inner.push_back(other);
      } else if (&other != &branch && branch.prefix.starts_with(other.prefix)) {
        is_outermost = false;
      }
    }
    if (is_outermost) {
      chosen.push_back({std::string(branch.prefix), depth, branch.begin, branch.end});
      AppendInTreeOrder(inner, depth + 1, chosen);
    }
  }
}

}  // namespace

std::vector<ChosenPrefix> ChoosePrefixes(std::span<const WeightedKey> keys,
                                         const PrefixChoice& choice) {
  std::vector<ChosenPrefix> chosen;
  AppendInTreeOrder(PrefixFinder(keys, choice).Find(), 1, chosen);
  return chosen;
}

}  // namespace firn::server
