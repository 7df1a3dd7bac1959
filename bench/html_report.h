// SPDX-License-Identifier: Apache-2.0
//
// SVG plots for the HTML report. HtmlReport itself is declared in report.h.
#pragma once

#include <string>
#include <utility>
#include <vector>

namespace firn::bench {

enum class Scale : bool { kLinear, kLogarithmic };

// A horizontal bar chart with one bar per series in each group. Negative values mean no data.
struct BarPlot {
  std::string title;
  std::vector<std::string> series;
  struct Group {
    std::string label;
    std::vector<double> figures;  // One for each series.
  };
  std::vector<Group> groups;
  Scale scale = Scale::kLinear;
};

struct LinePlot {
  std::string title;
  std::string x_label;
  Scale x_scale = Scale::kLinear;
  Scale y_scale = Scale::kLinear;
  struct Series {
    std::string name;
    std::vector<std::pair<double, double>> points;
  };
  std::vector<Series> series;
};

// Empty when there is nothing to show.
std::string Draw(const BarPlot& plot);
std::string Draw(const LinePlot& plot);

// Escapes &, < and > for HTML.
std::string Escaped(const std::string& text);

}  // namespace firn::bench
