// SPDX-License-Identifier: Apache-2.0
//
// Renders a self-contained HTML page, without scripts: the configuration, SVG plots and all
// results.
#include "html_report.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <cstdio>
#include <limits>
#include <map>
#include <set>

#include "report.h"

namespace firn::bench {

// --- HTML report.

namespace {

constexpr const char* kHead = R"(<!doctype html>
<html lang="en"><head><meta charset="utf-8"><title>firn bench</title><style>
body{font:14px/1.4 sans-serif;max-width:1200px;margin:2em auto;padding:0 1em;color:#222}
table{border-collapse:collapse;font-size:12px;margin:.5em 0 2em}
td,th{padding:2px 7px;border-bottom:1px solid #ddd;text-align:right;white-space:nowrap}
td:first-child,th:first-child,.facts td{text-align:left;white-space:normal}
.good{color:#17692a;font-weight:bold}.bad{color:#b2182b;font-weight:bold}
svg{width:100%;max-width:900px;display:block;margin:1em 0 2em;font:11px sans-serif}
.title{font-size:14px;font-weight:bold}.small{font-size:8px;fill:#555}
.label{text-anchor:end}.grid{stroke:#ddd}
</style></head><body><h1>firn bench</h1>
)";

constexpr const char* kFigures[] = {"p50_us",
                                    "p99_us",
                                    "p999_us",
                                    "max_us",
                                    "cpu_us_per_op",
                                    "write_amplification",
                                    "space_amplification",
                                    "rss_peak_mib",
                                    "device_reads_per_op",
                                    "read_bytes_per_op",
                                    "raw_sync_p50_us"};

std::string Cell(const std::string& text) { return "<td>" + Escaped(text) + "</td>"; }

std::string FactsTable(const Report& report) {
  std::string html = "<table class=\"facts\">\n";
  for (const auto& [name, value] : FactsOf(report)) {
    html += "<tr>" + Cell(name) + Cell(value) + "</tr>\n";
  }
  return html + "</table>\n";
}

std::string RatioCell(const std::optional<double>& ratio) {
  if (!ratio) {
    return "<td></td>";
  }
  return std::string("<td class=\"") + (*ratio >= 1 ? "good" : "bad") + "\">" + Rounded(*ratio) +
         "</td>";
}

// Formats one engine's results for a row. Only Firn's line shows the ratio.
std::string EngineLine(const Report& report, const RowKey& row, const std::string& engine) {
  const auto main = report.Of(row, engine, row.main_figure);
  if (!main) {
    return "";
  }
  const bool is_own = engine == "firn";
  std::string html = "<tr>" + Cell(row.name) + Cell(engine) + Cell(UnitOf(row.main_figure)) +
                     Cell(Rounded(main->median)) +
                     Cell(Rounded(main->least) + " to " + Rounded(main->most)) +
                     RatioCell(is_own ? report.Ratio(row) : std::nullopt);
  for (const char* figure : kFigures) {
    const auto spread = report.Of(row, engine, figure);
    html += Cell(spread ? Rounded(spread->median) : "");
  }
  return html + "</tr>\n";
}

std::string Tables(const Report& report) {
  std::string html;
  std::string section;
  for (const RowKey& row : report.rows()) {
    if (row.Section() != section) {
      html += section.empty() ? "" : "</table>\n";
      section = row.Section();
      html += "<h2>" + Escaped(report.Title(row)) +
              "</h2>\n<table><tr><th>row</th><th>engine</th><th>unit</th><th>median</th>"
              "<th>spread</th><th>ratio</th>";
      for (const char* figure : kFigures) {
        html += "<th>" + std::string(figure) + "</th>";
      }
      html += "</tr>\n";
    }
    for (const std::string& engine : report.engines()) {
      html += EngineLine(report, row, engine);
    }
  }
  return html + (section.empty() ? "" : "</table>\n");
}

// Plots one metric by engine, for all rows of a section that have it.
std::string Bars(const Report& report, const std::string& section, const std::string& figure,
                 const std::pair<std::string, Scale>& how) {
  BarPlot plot{.title = how.first + ": " + section,
               .series = report.engines(),
               .groups = {},
               .scale = how.second};
  for (const RowKey& row : report.rows()) {
    if (row.Section() != section) {
      continue;
    }
    BarPlot::Group group{.label = row.name, .figures = {}};
    bool any = false;
    for (const std::string& engine : report.engines()) {
      const auto spread = report.Of(row, engine, figure);
      group.figures.push_back(spread ? spread->median : -1);
      any = any || spread;
    }
    if (any) {
      plot.groups.push_back(std::move(group));
    }
  }
  return Draw(plot);
}

// Plots the maximum latency per second of each engine's first run.
std::string Timelines(const Report& report) {
  std::map<std::string, LinePlot> plots;
  for (const Measured& one : report.all()) {
    if (one.row.timeline.empty() || one.repeat != 1) {
      continue;
    }
    const std::string where = one.row.name + ", " + one.set;
    LinePlot& plot = plots[where];
    plot.title = "Longest latency of each second, us: " + where;
    plot.x_label = "second";
    plot.y_scale = Scale::kLogarithmic;
    LinePlot::Series series{.name = one.engine, .points = {}};
    for (std::size_t i = 0; i < one.row.timeline.size(); ++i) {
      series.points.emplace_back(static_cast<double>(i), one.row.timeline[i].max_us);
    }
    plot.series.push_back(std::move(series));
  }
  std::string html;
  for (const auto& [where, plot] : plots) {
    html += Draw(plot);
  }
  return html;
}

double EntriesOf(const std::string& set) { return std::stod(set); }

// Plots each row against the data set size, for sets that differ only in size.
std::string Growth(const Report& report) {
  std::map<std::string, std::set<std::string>> sizes;  // Keyed by key and value size.
  for (const RowKey& row : report.rows()) {
    sizes[row.set.substr(row.set.find('x'))].insert(row.set);
  }
  std::string html;
  std::set<std::string> drawn;
  for (const RowKey& row : report.rows()) {
    const std::string form = row.set.substr(row.set.find('x'));
    const std::string what = row.name + ", " + row.family + ", " + form.substr(1) + " B, threads " +
                             std::to_string(row.threads);
    if (sizes[form].size() < 2 || !drawn.insert(what).second) {
      continue;
    }
    LinePlot plot{.title = "Growth, " + UnitOf(row.main_figure) + ": " + what,
                  .x_label = "entries",
                  .x_scale = Scale::kLogarithmic,
                  .series = {}};
    for (const std::string& engine : report.engines()) {
      LinePlot::Series series{.name = engine, .points = {}};
      for (const std::string& set : sizes[form]) {
        RowKey other = row;
        other.set = set;
        if (const auto spread = report.Of(other, engine, row.main_figure)) {
          series.points.emplace_back(EntriesOf(set), spread->median);
        }
      }
      std::ranges::sort(series.points);
      plot.series.push_back(std::move(series));
    }
    html += Draw(plot);
  }
  return html;
}

std::string Plots(const Report& report) {
  std::string html;
  std::set<std::string> drawn;
  for (const RowKey& row : report.rows()) {
    if (!drawn.insert(row.Section()).second) {
      continue;
    }
    html += Bars(report, row.Section(), "ops_per_second",
                 {"Throughput, operations per second, logarithmic", Scale::kLogarithmic});
    html +=
        Bars(report, row.Section(), "write_amplification", {"Write amplification", Scale::kLinear});
    html +=
        Bars(report, row.Section(), "space_amplification", {"Space amplification", Scale::kLinear});
  }
  return html + Timelines(report) + Growth(report);
}

}  // namespace

std::string HtmlReport(const Report& report) {
  return kHead + FactsTable(report) +
         "<p>The ratio is the better of RocksDB and LevelDB over Firn: above 1, Firn is better. "
         "Main figures and all others are medians of the repeats.</p>\n" +
         Plots(report) + Tables(report) + "</body></html>\n";
}

// --- SVG plots.

namespace {

constexpr std::array kColours = {"#2166ac", "#d6604d", "#e6ab02", "#66a61e", "#7570b3", "#999999"};
constexpr double kWidth = 900;
constexpr double kLabelWidth = 230;
constexpr double kRight = 60;
constexpr double kTop = 50;
constexpr double kBarHeight = 9;
constexpr double kGroupGap = 8;
constexpr double kLineHeight = 300;
constexpr double kLineLeft = 70;
constexpr int kTicks = 5;

const char* Colour(std::size_t series) { return kColours[series % kColours.size()]; }

std::string N(double value) {
  char text[32];
  std::snprintf(text, sizeof text, "%.1f", value);
  return text;
}

std::string Mark(double value) {
  char text[32];
  std::snprintf(text, sizeof text, "%g", value);
  return text;
}

std::string Text(double x, double y, const std::string& more, const std::string& text) {
  return "<text x=\"" + N(x) + "\" y=\"" + N(y) + "\" " + more + ">" + Escaped(text) + "</text>\n";
}

// Maps values to positions and chooses round tick marks.
class Axis {
 public:
  Axis(Scale scale, double least, double most) : scale_(scale) {
    low_ = scale == Scale::kLinear ? std::min(least, 0.0) : std::floor(std::log10(least));
    high_ = scale == Scale::kLinear ? most : std::ceil(std::log10(most));
    if (high_ <= low_) {
      high_ = low_ + 1;
    }
  }
  // 0 at the low end, 1 at the high.
  double Part(double value) const {
    const double place = scale_ == Scale::kLinear ? value : std::log10(std::max(value, 1e-12));
    return std::clamp((place - low_) / (high_ - low_), 0.0, 1.0);
  }
  std::vector<double> Marks() const {
    std::vector<double> marks;
    if (scale_ == Scale::kLogarithmic) {
      const double step = std::ceil((high_ - low_) / 8);
      for (double exponent = low_; exponent <= high_; exponent += step) {
        marks.push_back(std::pow(10, exponent));
      }
      return marks;
    }
    double step = std::pow(10, std::floor(std::log10((high_ - low_) / kTicks)));
    while ((high_ - low_) / step > 2 * kTicks) {
      step *= 2;
    }
    for (double mark = std::ceil(low_ / step) * step; mark <= high_; mark += step) {
      marks.push_back(mark);
    }
    return marks;
  }

 private:
  const Scale scale_;
  double low_ = 0;
  double high_ = 1;
};

std::string Begin(const std::string& title, double height) {
  return "<svg viewBox=\"0 0 " + N(kWidth) + " " + N(height) + "\" role=\"img\">\n" +
         Text(0, 16, "class=\"title\"", title);
}

std::string Legend(const std::vector<std::string>& names) {
  std::string svg;
  double x = 0;
  for (std::size_t i = 0; i < names.size(); ++i) {
    svg += "<rect x=\"" + N(x) + "\" y=\"26\" width=\"10\" height=\"10\" fill=\"" + Colour(i) +
           "\"/>\n" + Text(x + 14, 35, "", names[i]);
    x += 30 + 7 * static_cast<double>(names[i].size());
  }
  return svg;
}

std::string Bar(const BarPlot& plot, const BarPlot::Group& group, std::size_t series,
                std::pair<double, double> place) {
  const auto [y, width] = place;
  return "<rect x=\"" + N(kLabelWidth) + "\" y=\"" + N(y) + "\" width=\"" + N(width) +
         "\" height=\"" + N(kBarHeight - 1) + "\" fill=\"" + Colour(series) + "\"><title>" +
         Escaped(group.label + ", " + plot.series[series] + ": " + Rounded(group.figures[series])) +
         "</title></rect>\n" +
         Text(kLabelWidth + width + 4, y + kBarHeight - 1, "class=\"small\"",
              Rounded(group.figures[series]));
}

}  // namespace

std::string Escaped(const std::string& text) {
  std::string escaped;
  for (const char byte : text) {
    switch (byte) {
      case '&': escaped += "&amp;"; break;
      case '<': escaped += "&lt;"; break;
      case '>': escaped += "&gt;"; break;
      default: escaped += byte;
    }
  }
  return escaped;
}

std::string Draw(const BarPlot& plot) {
  double least = std::numeric_limits<double>::max();
  double most = 0;
  for (const BarPlot::Group& group : plot.groups) {
    for (const double figure : group.figures) {
      if (figure > 0) {
        least = std::min(least, figure);
        most = std::max(most, figure);
      }
    }
  }
  if (most <= 0) {
    return "";
  }
  const Axis axis(plot.scale, least, most);
  const double group_height = kBarHeight * static_cast<double>(plot.series.size()) + kGroupGap;
  const double height = kTop + group_height * static_cast<double>(plot.groups.size());
  std::string svg = Begin(plot.title, height) + Legend(plot.series);
  double y = kTop;
  for (const BarPlot::Group& group : plot.groups) {
    svg += Text(kLabelWidth - 8, y + (group_height - kGroupGap) / 2 + 4, "class=\"label\"",
                group.label);
    for (std::size_t i = 0; i < plot.series.size(); ++i) {
      if (group.figures[i] > 0) {
        const double width = axis.Part(group.figures[i]) * (kWidth - kLabelWidth - kRight);
        svg += Bar(plot, group, i, {y + kBarHeight * static_cast<double>(i), width});
      }
    }
    y += group_height;
  }
  return svg + "</svg>\n";
}

std::string Draw(const LinePlot& plot) {
  constexpr double kMax = std::numeric_limits<double>::max();
  std::pair<double, double> low = {kMax, kMax};
  std::pair<double, double> high = {0, 0};
  std::vector<std::string> names;
  for (const LinePlot::Series& series : plot.series) {
    names.push_back(series.name);
    for (const auto& [x, y] : series.points) {
      low = {std::min(low.first, x), y > 0 ? std::min(low.second, y) : low.second};
      high = {std::max(high.first, x), std::max(high.second, y)};
    }
  }
  if (high.second <= 0 || low.first == kMax) {
    return "";
  }
  const Axis across(plot.x_scale, low.first, high.first);
  const Axis up(plot.y_scale, low.second, high.second);
  auto x_of = [&](double x) { return kLineLeft + across.Part(x) * (kWidth - kLineLeft - 20); };
  auto y_of = [&](double y) { return kTop + (1 - up.Part(y)) * kLineHeight; };
  std::string svg = Begin(plot.title, kTop + kLineHeight + 45) + Legend(names);
  for (const double mark : up.Marks()) {
    svg += "<line x1=\"" + N(kLineLeft) + "\" x2=\"" + N(kWidth - 20) + "\" y1=\"" + N(y_of(mark)) +
           "\" y2=\"" + N(y_of(mark)) + "\" class=\"grid\"/>\n" +
           Text(kLineLeft - 6, y_of(mark) + 4, "class=\"label\"", Mark(mark));
  }
  for (const double mark : across.Marks()) {
    svg += Text(x_of(mark), kTop + kLineHeight + 18, "text-anchor=\"middle\"", Mark(mark));
  }
  svg += Text(kWidth / 2, kTop + kLineHeight + 38, "text-anchor=\"middle\"", plot.x_label);
  for (std::size_t i = 0; i < plot.series.size(); ++i) {
    std::string path;
    for (const auto& [x, y] : plot.series[i].points) {
      path += N(x_of(x)) + "," + N(y_of(y)) + " ";
    }
    svg += "<polyline points=\"" + path + "\" fill=\"none\" stroke=\"" + Colour(i) +
           "\" stroke-width=\"1.5\"><title>" + Escaped(plot.series[i].name) +
           "</title></polyline>\n";
  }
  return svg + "</svg>\n";
}

}  // namespace firn::bench
