// SPDX-License-Identifier: Apache-2.0
#include "server/status/page/page_files.h"

#include <openssl/sha.h>

#include <array>
#include <sstream>
#include <utility>

#include "base/text/base64.h"

namespace firn::server {
namespace {

constexpr std::pair<std::string_view, std::string_view> kPageFiles[] = {
#include "page_files.inc"
};

std::string_view TextOfFile(std::string_view name) { return FindPageFile(name)->text; }

// Makes a module fit to be concatenated with those that it imports.
std::string WithoutImports(std::string_view module) {
  std::istringstream lines{std::string(module)};
  std::string text;
  for (std::string line; std::getline(lines, line);) {
    text += line.starts_with("import ") ? "" : line + "\n";
  }
  return text;
}

// Names an inline script or style in a Content-Security-Policy.
std::string HashSource(const std::string& text) {
  std::array<unsigned char, SHA256_DIGEST_LENGTH> digest{};
  SHA256(reinterpret_cast<const unsigned char*>(text.data()), text.size(), digest.data());
  return "'sha256-" + text::Base64(std::string(digest.begin(), digest.end())) + "'";
}

void Fill(std::string& page, std::string_view mark, const std::string& text) {
  page.replace(page.find(mark), mark.size(), text);
}

}  // namespace

std::optional<PageFile> FindPageFile(std::string_view name) {
  for (const auto& [each, text] : kPageFiles) {
    if (each == name) {
      return PageFile{.type = name.ends_with(".js")    ? "text/javascript; charset=utf-8"
                              : name.ends_with(".css") ? "text/css; charset=utf-8"
                                                       : "text/html; charset=utf-8",
                      .text = text};
    }
  }
  return std::nullopt;
}

std::string LevelsPage(std::string_view steps) {
  std::string script = "const steps = ";
  for (const char byte : steps) {  // A key must not close the script element.
    script += byte == '<' ? "\\u003c" : std::string_view(&byte, 1);
  }
  script += ";\n";
  for (const char* module : {"format.js", "dom.js", "levels_picture.js", "levels_history.js"}) {
    script += WithoutImports(TextOfFile(module));
  }
  const std::string style(TextOfFile("style.css"));
  std::string page(TextOfFile("levels.html"));
  Fill(page, "SCRIPT_HASH", HashSource(script));
  Fill(page, "STYLE_HASH", HashSource(style));
  Fill(page, "/* style */", style);
  Fill(page, "/* script */", script);  // Last, because a key may look like a mark.
  return page;
}

std::string_view LevelsPageStart() {
  const std::string_view page = TextOfFile("levels.html");
  return page.substr(0, page.find("<html"));
}

}  // namespace firn::server
