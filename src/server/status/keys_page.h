// SPDX-License-Identifier: Apache-2.0
//
// The page /api/v1/keys: space by prefix and the key ranges of tables. Everybody gets the sizes,
// and only those who may read a key get its name. Callers share measurements, so that their number
// adds no reads. Not thread-safe.
#pragma once

#include <chrono>
#include <functional>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "firn/result.h"
#include "firn/statistics.h"
#include "rpc/http/http_message.h"
#include "server/access/access_log.h"
#include "server/access/credentials.h"
#include "server/status/key_viewer.h"
#include "server/status/level_spans.h"
#include "server/usage/space_usage.h"

namespace firn::server {

class KeysPage {
 public:
  // The functions may block. The others are called only after `is_open` has returned true.
  struct Setup {
    const Clock& clock;
    PortProtection port;
    std::function<bool()> is_open;
    std::function<std::vector<LevelInfo>()> levels;
    std::function<Result<std::vector<AreaSpace>>(const SpaceQuery&)> measure;
    std::function<Result<StoreLayout>()> layout;
    std::function<Result<Access>(const Credentials&)> identify;
    AccessLog& log;
  };
  explicit KeysPage(Setup setup) : setup_(std::move(setup)) {}

  rpc::HttpResponse Respond(const rpc::HttpRequest& request);

  static constexpr std::chrono::seconds kLevelsLifetime{1};
  static constexpr std::chrono::seconds kSpaceLifetimeMin{5};
  // Measurements are kept so long that together they take about 1/50 of a core at most.
  static constexpr int kSpaceLifetimeFactor = 50;
  // Users beyond these get the general measurement, in which fewer prefixes may be theirs.
  static constexpr std::size_t kMeasurementsMax = 16;

 private:
  struct Measurement {
    Result<std::vector<AreaSpace>> areas = std::vector<AreaSpace>();
    StoreLayout layout{.is_node = true};
    std::chrono::milliseconds unix_time{0};
    std::chrono::nanoseconds expires_at{0};
  };

  const Measurement& MeasurementFor(const KeyViewer& viewer);
  KeyViewer Identify(const rpc::HttpRequest& request) const;

  const Setup setup_;
  std::vector<LevelInfo> levels_;
  std::vector<std::vector<LevelSpan>> spans_;
  std::chrono::nanoseconds levels_expire_at_{0};
  // One for each user without the root role, and a general one under "".
  std::map<std::string, Measurement> measurements_;
};

}  // namespace firn::server
