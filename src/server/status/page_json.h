// SPDX-License-Identifier: Apache-2.0
//
// The JSON that the status pages share.
#pragma once

#include <nlohmann/json.hpp>

#include <string>
#include <vector>

#include "server/status/health_diagnosis.h"

namespace firn::server {

using PageJson = nlohmann::ordered_json;

// Replaces invalid UTF-8, which paths in error messages may contain. -1 writes one line.
inline std::string PageText(const PageJson& json, int indent = -1) {
  return json.dump(indent, ' ', false, PageJson::error_handler_t::replace) + "\n";
}

inline PageJson HealthJson(const std::vector<HealthProblem>& problems) {
  PageJson list = PageJson::array();
  for (const HealthProblem& problem : problems) {
    list.push_back({{"reason", problem.reason}, {"next_step", problem.next_step}});
  }
  return {{"state", problems.empty() ? "healthy" : problems.front().state}, {"problems", list}};
}

}  // namespace firn::server
