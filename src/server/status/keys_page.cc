// SPDX-License-Identifier: Apache-2.0
#include "server/status/keys_page.h"

#include <algorithm>
#include <array>
#include <string>

#include "base/printable.h"
#include "etcd/rows.h"
#include "replica/command.h"
#include "server/access/prefix_access.h"
#include "server/status/page_json.h"

namespace firn::server {
namespace {

constexpr std::size_t kShownKeyBytesMax = 128;

const char* AreaName(Area area) {
  return area == Area::kKeys ? "firn" : area == Area::kEtcd ? "etcd" : "internal";
}

PageJson KeyOrNull(std::string_view key, bool is_visible) {
  return is_visible ? PageJson(Printable(key, kShownKeyBytesMax)) : PageJson();
}

// Internal rows get no name, because theirs contain users and leased keys.
PageJson BoundaryJson(std::string_view row, const KeyViewer& viewer) {
  Area area = row.starts_with(kReservedPrefix) ? Area::kOther : Area::kKeys;
  if (row.starts_with(etcd::KeyRowName({})) || row.starts_with(etcd::ValueRowName({}))) {
    area = Area::kEtcd;
    row = etcd::KeyOfRow(row);
  }
  return {{"area", AreaName(area)},
          {"key", KeyOrNull(row, area != Area::kOther && viewer.MayRead({.key = row}))}};
}

PageJson LevelWithKeysJson(const LevelInfo& level, const std::vector<LevelSpan>& spans,
                           const KeyViewer& viewer) {
  PageJson json = LevelJson(level);
  PageJson& list = json["spans"] = PageJson::array();
  for (const LevelSpan& span : spans) {
    list.push_back(SpanJson(span));
    list.back().update({{"name", span.name},
                        {"entries", span.entries},
                        {"first", BoundaryJson(span.first_key, viewer)},
                        {"last", BoundaryJson(span.last_key, viewer)}});
  }
  return json;
}

PageJson SpaceJson(const Space& space) {
  return {{"bytes", space.bytes}, {"old_bytes", space.old_bytes}, {"keys", space.keys}};
}

PageJson AreaJson(const AreaSpace& area, const KeyViewer& viewer) {
  PageJson json = SpaceJson(area.total);
  json["area"] = AreaName(area.area);
  json["other"] = SpaceJson(area.other);
  PageJson& list = json["prefixes"] = PageJson::array();
  for (const PrefixSpace& prefix : area.prefixes) {
    list.push_back(SpaceJson(prefix.space));
    list.back()["depth"] = prefix.depth;
    list.back()["prefix"] = KeyOrNull(prefix.prefix, MayReadPrefix(viewer.access, prefix.prefix));
  }
  return json;
}

}  // namespace

const KeysPage::Measurement& KeysPage::MeasurementFor(const KeyViewer& viewer) {
  constexpr std::size_t kPrefixesMax = 12;
  constexpr std::chrono::minutes kUnusedTime{1};
  const std::chrono::nanoseconds start = setup_.clock.Now();
  std::erase_if(measurements_, [unused = start - kUnusedTime](const auto& each) {
    return each.second.expires_at < unused;
  });
  std::string user = MayReadPrefix(viewer.access, "") ? "" : viewer.access.user();
  if (measurements_.size() >= kMeasurementsMax && !measurements_.contains(user)) {
    user.clear();
  }
  Measurement& measurement = measurements_[user];
  if (start >= measurement.expires_at) {
    SpaceQuery query{.is_node = true, .limit = kPrefixesMax};
    if (!user.empty()) {  // Finds this user's prefixes below those that it may not read.
      query.may_read = std::bind_front(MayReadPrefix, viewer.access);
    }
    measurement.areas = setup_.measure(query);
    measurement.unix_time = setup_.clock.UnixNow();
    const std::chrono::nanoseconds end = setup_.clock.Now();
    const auto pause = (end - start) * kSpaceLifetimeFactor * std::ssize(measurements_);
    measurement.expires_at = end + std::max<std::chrono::nanoseconds>(kSpaceLifetimeMin, pause);
  }
  return measurement;
}

KeyViewer KeysPage::Identify(const HttpRequest& request) const {
  const Result<Access> access =
      setup_.identify({.token = TokenFrom("", std::string(request.Header("authorization"))),
                       .certificate_name = request.certificate_name,
                       .address = request.address});
  return access ? ViewerOf(request, *access, setup_.port)
                : KeyViewer{.obstacle = "permissions are unknown: " + access.error().context};
}

HttpResponse KeysPage::Respond(const HttpRequest& request) {
  if (!setup_.is_open()) {
    return {.status = 503, .body = PageText({{"error", "the node is starting"}})};
  }
  const Measurement& measurement = MeasurementFor(Identify(request));
  if (setup_.clock.Now() >= levels_expire_at_) {
    levels_ = setup_.levels();
    spans_ = SpansOf(levels_);
    levels_expire_at_ = setup_.clock.Now() + kLevelsLifetime;
  }
  // Again, so that the permissions are at least as new as the keys.
  const KeyViewer viewer = Identify(request);
  if (viewer.takes_token && !viewer.obstacle.empty() && !request.Header("authorization").empty()) {
    setup_.log.NoteRefusal(request.path, "", request.address, refusal_reason::kInvalidToken);
  }
  PageJson levels = PageJson::array();
  for (std::size_t i = 0; i < levels_.size(); ++i) {
    levels.push_back(LevelWithKeysJson(levels_[i], spans_[i], viewer));
  }
  PageJson space = {{"unix_ms", measurement.unix_time.count()}, {"areas", PageJson::array()}};
  if (measurement.areas) {
    for (const AreaSpace& area : *measurement.areas) {
      space["areas"].push_back(AreaJson(area, viewer));
    }
  } else {  // The context of a failed read may name a key.
    space["error"] = "cannot read the store: run `firn du` for the cause";
  }
  return {.body = PageText({{"viewer",
                             {{"user", viewer.access.user()},
                              {"obstacle", viewer.obstacle},
                              {"takes_token", viewer.takes_token}}},
                            {"space", space},
                            {"levels", levels}})};
}

}  // namespace firn::server
