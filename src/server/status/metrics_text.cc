// SPDX-License-Identifier: Apache-2.0
#include "server/status/metrics_text.h"

#include <array>
#include <charconv>
#include <cstddef>
#include <cstdint>

namespace firn::server {
namespace {

std::string Decimal(double value) {
  std::array<char, 64> text{};
  return {text.data(),
          std::to_chars(text.begin(), text.end(), value, std::chars_format::fixed).ptr};
}

}  // namespace

std::string MetricLabel(std::string_view name, std::string_view value) {
  std::string label = std::string(name).append("=\"");
  for (const char c : value) {
    if (c == '\\' || c == '"' || c == '\n') {
      label += '\\';
    }
    label += c == '\n' ? 'n' : c;
  }
  return label + '"';
}

MetricsText& MetricsText::Begin(const char* name, const char* help, const char* type) {
  name_ = name;
  text_ += "# HELP " + name_ + " " + help + "\n# TYPE " + name_ + " " + type + "\n";
  return *this;
}

void MetricsText::AddLine(const char* suffix, const std::string& labels, double value) {
  text_.append(name_).append(suffix);
  if (!labels.empty()) {
    text_.append("{").append(labels).append("}");
  }
  text_.append(" ").append(Decimal(value)).append("\n");
}

void MetricsText::Add(const firn::Histogram::Values& values, const std::string& labels) {
  const std::string others = labels.empty() ? "" : labels + ",";
  std::uint64_t below = 0;
  for (std::size_t i = 0; i < values.bounds.size(); ++i) {
    below += values.counts[i];
    const double bound = static_cast<double>(values.bounds[i]) / per_unit_;
    AddLine("_bucket", others + MetricLabel("le", Decimal(bound)), static_cast<double>(below));
  }
  const auto count = static_cast<double>(values.count());
  AddLine("_bucket", others + MetricLabel("le", "+Inf"), count);
  AddLine("_sum", labels, static_cast<double>(values.sum) / per_unit_);
  AddLine("_count", labels, count);
}

}  // namespace firn::server
