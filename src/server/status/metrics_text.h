// SPDX-License-Identifier: Apache-2.0
//
// Writes Prometheus' text format. Bucket bounds are spelled as etcd spells them, without exponents,
// because queries match them as strings. Not thread-safe.
#pragma once

#include <string>
#include <string_view>

#include "base/histogram.h"

namespace firn::server {

// Returns `name="value"`. Join several with commas.
std::string MetricLabel(std::string_view name, std::string_view value);

class MetricsText {
 public:
  // Each begins a family.
  MetricsText& Counter(const char* name, const char* help) { return Begin(name, help, "counter"); }
  MetricsText& Gauge(const char* name, const char* help) { return Begin(name, help, "gauge"); }
  // Its values are divided by `per_unit` to get the base unit; by default, microseconds to seconds.
  MetricsText& Histogram(const char* name, const char* help, double per_unit = 1e6) {
    per_unit_ = per_unit;
    return Begin(name, help, "histogram");
  }

  // Each adds a series to the current family.
  template <typename Number>
  void Add(Number value, const std::string& labels = "") {
    AddLine("", labels, static_cast<double>(value));
  }
  void Add(const firn::Histogram::Values& values, const std::string& labels = "");

  const std::string& text() const { return text_; }

 private:
  MetricsText& Begin(const char* name, const char* help, const char* type);
  void AddLine(const char* suffix, const std::string& labels, double value);

  std::string name_;
  double per_unit_ = 1;
  std::string text_;
};

}  // namespace firn::server
