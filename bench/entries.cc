// SPDX-License-Identifier: Apache-2.0
#include "entries.h"

#include <algorithm>
#include <array>
#include <numeric>

#include "base/random.h"
#include "zipfian.h"

namespace firn::bench {

// --- Entries.

namespace {

constexpr unsigned kPoolBits = 20;
constexpr std::size_t kPieceBytes = 100;
constexpr std::uint64_t kGoldenRatio = 0x9E3779B97F4A7C15;
constexpr std::uint64_t kNineteenDigits = 10'000'000'000'000'000'000U;

std::string MakePool(std::size_t value_bytes) {
  Random random(301);
  std::string pool((std::size_t{1} << kPoolBits) + value_bytes + kPieceBytes, '\0');
  for (std::size_t at = 0; at + kPieceBytes <= pool.size(); at += kPieceBytes) {
    for (std::size_t i = 0; i < kPieceBytes / 2; ++i) {
      pool[at + i] = pool[at + kPieceBytes / 2 + i] = static_cast<char>(random.Next());
    }
  }
  return pool;
}

// All load threads share one pool, which is requested before they start.
std::shared_ptr<const std::string> PoolFor(std::size_t value_bytes) {
  thread_local std::shared_ptr<const std::string> last;
  const std::size_t bytes = (std::size_t{1} << kPoolBits) + value_bytes + kPieceBytes;
  if (last == nullptr || last->size() != bytes) {
    last = std::make_shared<const std::string>(MakePool(value_bytes));
  }
  return last;
}

}  // namespace

EntryMaker::EntryMaker(const EntryForm& form)
    : form_(form),
      key_(form.scattered ? "user" + std::string(19, '0') : std::string(form.key_bytes, '0')),
      pool_(PoolFor(form.value_bytes)) {}

// Emits two digits per division, then pads with zeros.
void EntryMaker::Digits(std::uint64_t number) {
  static constexpr auto kPairs = [] {
    std::array<char, 200> pairs{};
    for (std::size_t i = 0; i < 100; ++i) {
      pairs[2 * i] = static_cast<char>('0' + i / 10);
      pairs[2 * i + 1] = static_cast<char>('0' + i % 10);
    }
    return pairs;
  }();
  char* const begin = key_.data() + (form_.scattered ? 4 : 0);
  char* end = key_.data() + key_.size();
  while (number > 0 && end - begin >= 2) {
    end -= 2;
    std::copy_n(kPairs.data() + 2 * (number % 100), 2, end);
    number /= 100;
  }
  if (end > begin && number > 0) {
    *--end = static_cast<char>('0' + number % 10);
  }
  std::fill(begin, end, '0');
}

std::string_view EntryMaker::Key(std::uint64_t number) {
  Digits(form_.scattered ? SplitMix64(number) % kNineteenDigits : number);
  return key_;
}

std::string_view EntryMaker::MissingKey(std::uint64_t number) {
  missing_.assign(Key(number));
  missing_.back() = '.';
  return missing_;
}

std::string_view EntryMaker::Value(std::uint64_t i) const {
  return {pool_->data() + (i * kGoldenRatio >> (64 - kPoolBits)), form_.value_bytes};
}

// --- Key sequence.

namespace {

constexpr std::uint64_t kHotPart = 100;

}  // namespace

KeySequence::KeySequence(const KeyPlan& plan)
    : order_(plan.order),
      entries_(plan.entries),
      random_(plan.seed * 1000 + plan.index),
      next_(plan.order == KeyOrder::kInOrder ? plan.entries * plan.index / plan.parts : 0) {
  if (order_ == KeyOrder::kShuffled) {
    Shuffle(plan);
  } else if (order_ != KeyOrder::kInOrder && order_ != KeyOrder::kUniform) {
    Draw(plan);
  }
}

// Every thread computes the same permutation and keeps its own part.
void KeySequence::Shuffle(const KeyPlan& plan) {
  std::vector<std::uint32_t> all(entries_);
  std::iota(all.begin(), all.end(), 0);
  Random random(plan.seed);
  for (std::uint64_t i = entries_; i > 1; --i) {
    std::swap(all[i - 1], all[random.Below(i)]);
  }
  const auto part = [&](std::uint64_t index) {
    return all.begin() + static_cast<std::ptrdiff_t>(entries_ * index / plan.parts);
  };
  drawn_.assign(part(plan.index), part(plan.index + 1));
}

void KeySequence::Draw(const KeyPlan& plan) {
  drawn_.resize(plan.count);
  if (order_ == KeyOrder::kHot) {
    const std::uint64_t hot = std::max<std::uint64_t>(entries_ / kHotPart, 1);
    for (std::uint32_t& number : drawn_) {
      number = static_cast<std::uint32_t>(random_.Below(hot) * (entries_ / hot));
    }
    return;
  }
  const Zipfian zipfian(entries_);
  for (std::uint32_t& number : drawn_) {
    number = static_cast<std::uint32_t>(order_ == KeyOrder::kLatest ? zipfian.Rank(random_)
                                                                    : zipfian.Scattered(random_));
  }
}

}  // namespace firn::bench
