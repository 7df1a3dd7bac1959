// SPDX-License-Identifier: Apache-2.0
//
// The boundary keys cut the axis into cells: one for each key, and one for each gap between two.
// Each table spreads its entries over its cells, narrow tables first.
#include "db/version/key_scale.h"

#include <algorithm>
#include <array>
#include <bitset>
#include <numeric>
#include <span>
#include <tuple>
#include <utility>

namespace firn {
namespace {

using Alphabet = std::bitset<256>;

// Guesses which bytes occur at an offset where `byte` does. Read in base 256, decimal and
// hexadecimal keys would seem to form clusters with wide gaps between them.
Alphabet AlphabetOf(std::uint8_t byte) {
  constexpr std::array<std::pair<std::size_t, std::size_t>, 5> kClasses = {
      {{'0', '9'}, {'a', 'f'}, {'a', 'z'}, {'A', 'F'}, {'A', 'Z'}}};
  for (const auto& [low, high] : kClasses) {
    if (low <= byte && byte <= high) {
      return ~Alphabet() >> (255 - (high - low)) << low;
    }
  }
  return ' ' <= byte && byte <= '~' ? Alphabet().set(byte) : ~Alphabet();
}

std::size_t PrefixLengthOf(std::span<const std::string_view> sorted) {
  return static_cast<std::size_t>(std::ranges::mismatch(sorted.front(), sorted.back()).in1 -
                                  sorted.front().begin());
}

// Maps sorted keys to nondecreasing fractions below 1, using the bytes after `prefix` as digits.
std::vector<double> KeysAsFractions(std::span<const std::string_view> keys, std::size_t prefix) {
  constexpr std::size_t kDigits = 16;
  std::vector<double> numbers(keys.size());
  double limit = 1;  // Stays within the integers that a double represents exactly.
  for (std::size_t at = prefix; at < prefix + kDigits && limit < 1e13; ++at) {
    Alphabet alphabet;
    for (const std::string_view key : keys) {
      alphabet |= at < key.size() ? AlphabetOf(static_cast<std::uint8_t>(key[at])) : Alphabet();
    }
    const double base = std::max(1.0, static_cast<double>(alphabet.count()));
    limit *= base;
    for (std::size_t i = 0; i < keys.size(); ++i) {
      const std::size_t byte = at < keys[i].size() ? static_cast<std::uint8_t>(keys[i][at]) : 0U;
      numbers[i] = numbers[i] * base + static_cast<double>((alphabet << (256 - byte)).count());
    }
  }
  for (double& number : numbers) {
    number /= limit;
  }
  return numbers;
}

// Most tables of a node end with a few internal rows, far beyond the user's keys. If those keys
// differ in a decimal number, assume that they end at its largest value instead.
std::vector<double> InterpolateKeys(std::span<const std::string_view> keys) {
  const auto is_digit = [](std::string_view key, std::size_t at) {
    return at < key.size() && '0' <= key[at] && key[at] <= '9';
  };
  const std::span<const std::string_view> user(
      keys.begin(), std::ranges::lower_bound(keys, std::string_view("\xff\xff\xff\xff")));
  std::size_t prefix = user.empty() ? 0 : PrefixLengthOf(user);
  if (user.empty() || user.size() == keys.size() || !is_digit(user.back(), prefix)) {
    return KeysAsFractions(keys, PrefixLengthOf(keys));
  }
  while (prefix > 0 && is_digit(user.back(), prefix - 1)) {
    --prefix;
  }
  std::vector<double> numbers = KeysAsFractions(user, prefix);
  numbers.resize(keys.size(), 1.0);
  return numbers;
}

// Narrower tables have already shown where keys are dense. As many entries as they hold follow that
// distribution. The rest, at least a tenth, are assumed to be uniform.
void SpreadEntries(double entries, std::span<const std::string_view> keys,
                   std::span<double> cells) {
  if (keys.size() <= 2) {
    cells[keys.size() - 1] += entries;
    return;
  }
  if (const double known = std::accumulate(cells.begin(), cells.end(), 0.0); known > 0) {
    const double following = std::min(known, 0.9 * entries);
    for (double& cell : cells) {
      cell *= 1 + following / known;
    }
    entries -= following;
  }
  std::vector<double> numbers = InterpolateKeys(keys);
  if (numbers.front() == numbers.back()) {
    std::iota(numbers.begin(), numbers.end(), 0.0);
  }
  for (std::size_t i = 1; i < keys.size(); ++i) {
    cells[2 * i - 1] +=
        entries * (numbers[i] - numbers[i - 1]) / (numbers.back() - numbers.front());
  }
}

}  // namespace

KeyScale::KeyScale(const std::vector<Range>& ranges) {
  for (const Range& range : ranges) {
    bounds_.insert(bounds_.end(), {range.first, range.last});
  }
  std::ranges::sort(bounds_);
  bounds_.erase(std::unique(bounds_.begin(), bounds_.end()), bounds_.end());

  std::vector<std::tuple<std::size_t, std::size_t, std::uint64_t>> narrowest_first;
  for (const Range& range : ranges) {
    if (range.entries > 0) {
      const auto [low, high] = std::minmax({RankOf(range.first), RankOf(range.last)});
      narrowest_first.emplace_back(high - low, low, range.entries);
    }
  }
  std::ranges::sort(narrowest_first);
  shares_.resize(2 * bounds_.size() + 1);
  for (const auto& [gaps, low, entries] : narrowest_first) {
    SpreadEntries(static_cast<double>(entries), std::span(bounds_).subspan(low, gaps + 1),
                  std::span(shares_).subspan(2 * low + 1, 2 * gaps + 1));
  }
  std::partial_sum(shares_.begin(), shares_.end(), shares_.begin());
  const double total = std::max(1.0, shares_.back());
  for (double& share : shares_) {
    share /= total;
  }
}

KeyScale::Span KeyScale::SpanOf(std::string_view first, std::string_view last) const {
  const auto [low, high] = std::minmax({RankOf(first), RankOf(last)});
  return {shares_[2 * low], shares_[2 * high + 1]};
}

std::size_t KeyScale::RankOf(std::string_view key) const {
  return static_cast<std::size_t>(std::ranges::lower_bound(bounds_, key) - bounds_.begin());
}

}  // namespace firn
