// SPDX-License-Identifier: Apache-2.0
//
// Latency histograms, medians across repeats and table formatting.
#pragma once

#include <algorithm>
#include <array>
#include <bit>
#include <chrono>
#include <cmath>
#include <cstdint>
#include <cstdio>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace firn::bench {

using SteadyClock = std::chrono::steady_clock;
using Seconds = std::chrono::duration<double>;
using Strings = std::vector<std::string>;
using Figures = std::map<std::string, double>;  // Metrics by name, which ends in the unit.

inline double Micros(std::chrono::duration<double, std::micro> time) { return time.count(); }
inline double SecondsSince(SteadyClock::time_point start) {
  return Seconds(SteadyClock::now() - start).count();
}
double Divide(auto a, auto b) { return static_cast<double>(a) / static_cast<double>(b); }
bool Contains(const auto& range, const auto& value) { return std::ranges::count(range, value) > 0; }

// Has 128 buckets per power of two, so quantiles are at most 1/128 too high. Not thread-safe.
class Histogram {
 public:
  void Add(std::chrono::nanoseconds latency) {
    const auto value = static_cast<std::uint64_t>(std::max<std::int64_t>(latency.count(), 0));
    const std::uint64_t shift = static_cast<unsigned>(std::bit_width(value >> (kBits + 1)));
    ++counts_[(shift << kBits) + (value >> shift)];
    ++count_;
    max_ = std::max(max_, latency);
  }
  void Merge(const Histogram& other) {
    std::ranges::transform(counts_, other.counts_, counts_.begin(), std::plus());
    count_ += other.count_;
    max_ = std::max(max_, other.max_);
  }
  std::uint64_t count() const { return count_; }
  std::chrono::nanoseconds max() const { return max_; }

  // Rounds up to the end of the bucket. Returns 0 if the histogram is empty.
  std::chrono::nanoseconds Quantile(double fraction) const {
    double rank = std::max(std::ceil(fraction * static_cast<double>(count_)), 1.0);
    for (std::size_t bucket = 0; bucket < counts_.size(); ++bucket) {
      rank -= static_cast<double>(counts_[bucket]);
      if (rank <= 0) {
        return EndOf(bucket);
      }
    }
    return max_;
  }
  Figures Quantiles() const {
    return {{"p50_us", Micros(Quantile(0.5))},
            {"p99_us", Micros(Quantile(0.99))},
            {"p999_us", Micros(Quantile(0.999))},
            {"max_us", Micros(max_)}};
  }
  // Passes the end and the count of each bucket that is not empty.
  void ForEachBucket(const auto& visit) const {
    for (std::size_t bucket = 0; bucket < counts_.size(); ++bucket) {
      if (counts_[bucket] > 0) {
        visit(EndOf(bucket), counts_[bucket]);
      }
    }
  }

 private:
  std::chrono::nanoseconds EndOf(std::size_t bucket) const {
    const std::size_t shift = std::max<std::size_t>(bucket >> kBits, 1) - 1;
    const std::uint64_t last = ((bucket - (shift << kBits) + 1) << shift) - 1;
    return std::min(std::chrono::nanoseconds(last), max_);
  }

  static constexpr unsigned kBits = 7;
  std::array<std::uint64_t, (64 - kBits + 1) << kBits> counts_{};
  std::uint64_t count_ = 0;
  std::chrono::nanoseconds max_{0};
};

// All measurements of one row, by system and metric.
class Samples {
 public:
  void Add(const std::string& system, const Figures& figures) {
    for (const auto& [name, value] : figures) {
      std::vector<double>& values = values_[{system, name}];
      values.insert(std::ranges::upper_bound(values, value), value);
      runs_ = std::max(runs_, values.size());
    }
  }
  std::vector<double> Sorted(const std::string& system, const std::string& figure) const {
    const auto found = values_.find({system, figure});
    return found == values_.end() ? std::vector<double>() : found->second;
  }
  std::optional<double> Median(const std::string& system, const std::string& figure) const {
    const std::vector<double> values = Sorted(system, figure);
    const std::size_t n = values.size();
    return n == 0 ? std::nullopt : std::optional((values[(n - 1) / 2] + values[n / 2]) / 2);
  }
  std::size_t runs() const { return runs_; }  // The maximum over all systems.

 private:
  std::map<std::pair<std::string, std::string>, std::vector<double>> values_;
  std::size_t runs_ = 0;
};

inline std::optional<double> Ratio(std::optional<double> a, std::optional<double> b) {
  return a && b && *b > 0 ? std::optional(*a / *b) : std::nullopt;
}

// Formats three significant digits without an exponent, or "-" if there is no value.
inline std::string Rounded(std::optional<double> value) {
  const double number = value.value_or(0);
  const double decimals = number > 0 ? std::clamp(2 - std::floor(std::log10(number)), 0.0, 4.0) : 0;
  char text[64];
  std::snprintf(text, sizeof text, "%.*f", static_cast<int>(decimals), number);
  return value ? text : "-";
}

// Formats "median (min-max)", or just the value if there was a single run.
inline std::string MedianAndRange(const Samples& samples, const std::string& system,
                                  const std::string& figure) {
  const std::vector<double> all = samples.Sorted(system, figure);
  return Rounded(samples.Median(system, figure)) +
         (all.size() > 1 ? " (" + Rounded(all.front()) + "-" + Rounded(all.back()) + ")" : "");
}

inline std::string Join(const Strings& parts, const char* separator = ", ") {
  std::string text;
  for (const std::string& part : parts) {
    text.append(&part == parts.data() ? "" : separator).append(part);
  }
  return text;
}

// Left-aligns the first column and right-aligns the others.
inline std::string TextTable(const std::vector<Strings>& lines) {
  std::vector<std::size_t> widths;
  for (const Strings& cells : lines) {
    widths.resize(std::max(widths.size(), cells.size()));
    for (std::size_t i = 0; i < cells.size(); ++i) {
      widths[i] = std::max(widths[i], cells[i].size());
    }
  }
  std::string text;
  for (const Strings& cells : lines) {
    for (std::size_t i = 0; i < cells.size(); ++i) {
      const std::string blanks(widths[i] - cells[i].size(), ' ');
      text += i == 0 ? cells[i] + blanks : "  " + blanks + cells[i];
    }
    text.erase(text.find_last_not_of(' ') + 1);
    text += '\n';
  }
  return text;
}

}  // namespace firn::bench
