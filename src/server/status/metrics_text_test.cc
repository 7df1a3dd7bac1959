// SPDX-License-Identifier: Apache-2.0
#include "server/status/metrics_text.h"

#include <gtest/gtest.h>

#include <array>
#include <cstdint>

namespace firn::server::metrics_text_test {
namespace {

TEST(MetricsText, EscapesLabelValues) {
  EXPECT_EQ(MetricLabel("path", "a\"b\\c\n"), "path=\"a\\\"b\\\\c\\n\"");
}

TEST(MetricsText, WritesCumulativeBucketsWithoutExponents) {
  static constexpr std::array<std::uint64_t, 2> kBounds = {100, 1'000'000};
  Histogram histogram(kBounds);
  histogram.Add(50);
  histogram.Add(1'999'950);
  MetricsText out;
  out.Histogram("t", "Time.").Add(histogram.Get());
  EXPECT_EQ(out.text(),
            "# HELP t Time.\n# TYPE t histogram\nt_bucket{le=\"0.0001\"} 1\nt_bucket{le=\"1\"} 1\n"
            "t_bucket{le=\"+Inf\"} 2\nt_sum 2\nt_count 2\n");
}

}  // namespace
}  // namespace firn::server::metrics_text_test
