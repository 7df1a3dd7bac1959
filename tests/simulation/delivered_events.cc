// SPDX-License-Identifier: Apache-2.0
#include <sstream>

#include "db/version/manifest.h"
#include "simulation/delivered_events.h"

namespace firn::simulation {
namespace {

constexpr const char* kNothing = "-";

std::string Named(std::uint64_t revision) { return "revision " + std::to_string(revision); }

}  // namespace

std::string DeliveredEvents::Encode(const etcd::Event& event) {
  std::ostringstream text;
  text << event.key.row.mod_revision << (event.is_delete ? " delete " : " put ") << event.key.key
       << ' ' << (event.is_delete ? kNothing : event.key.value) << ' '
       << (event.previous ? event.previous->value : kNothing);
  return text.str();
}

DeliveredEvents::Event DeliveredEvents::Decode(const std::string& text) {
  std::istringstream in(text);
  Event event;
  std::string kind;
  in >> event.revision >> kind >> event.key >> event.value >> event.previous;
  event.is_delete = kind == "delete";
  return event;
}

bool DeliveredEvents::Note(std::uint64_t revision, const std::vector<Event>& events) {
  Revision delivered;
  for (const Event& event : events) {
    delivered[event.key] = event;
  }
  const auto [known, is_new] = delivered_.emplace(revision, delivered);
  bool is_same = known->second.size() == delivered.size();
  for (auto& [key, event] : known->second) {
    const auto other = delivered.find(key);
    is_same = is_same && other != delivered.end() && other->second.is_delete == event.is_delete &&
              other->second.value == event.value;
    if (is_same && event.previous == kNothing) {
      event.previous = other->second.previous;
    }
  }
  if (!is_same) {
    violation_(Named(revision) + " has other events at another node");
  }
  return is_new;
}

void DeliveredEvents::CheckPrevious() const {
  std::map<std::string, std::string> values;
  std::uint64_t next = 2;  // The first revision with events.
  for (const auto& [revision, events] : delivered_) {
    if (revision != next++) {
      return;  // No watcher saw the revisions in between.
    }
    for (const auto& [key, event] : events) {
      const auto before = values.find(key);
      const std::string expected = before == values.end() ? kNothing : before->second;
      const bool may_be_unknown = event.previous == kNothing && compactions_.contains(revision);
      if (event.previous != expected && !may_be_unknown) {
        violation_(Named(revision) + " has replaced " + event.previous + " instead of " + expected);
      }
      if (event.is_delete) {
        values.erase(key);
      } else {
        values[key] = event.value;
      }
    }
  }
}

void DeliveredEvents::CheckAcknowledged() const {
  for (const auto& [revision, puts] : acknowledged_) {
    const auto delivered = delivered_.find(revision);
    if (delivered == delivered_.end()) {
      if (revision >= compacted()) {
        violation_(Named(revision) + " was acknowledged, and no watcher received it");
      }
      continue;
    }
    std::map<std::string, std::string> values;
    for (const auto& [key, event] : delivered->second) {
      values[key] = event.value;
    }
    if (values != puts) {
      violation_(Named(revision) + " is not what was acknowledged");
    }
  }
}

}  // namespace firn::simulation
