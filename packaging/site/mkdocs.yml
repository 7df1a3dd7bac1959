# SPDX-License-Identifier: Apache-2.0
# The settings of the manual's site, for Zensical. generate.py adds the navigation.
site_name: Firn
docs_dir: pages
theme:
  font: false  # The site loads nothing from other hosts.
  icon:
    logo: lucide/mountain-snow
  features: [content.code.copy, navigation.footer, navigation.top, search.highlight]
  palette:
    - {media: "(prefers-color-scheme: light)", scheme: default}
    - {media: "(prefers-color-scheme: dark)", scheme: slate}
extra:
  generator: false
  polyfills: [assets/iframe-worker.js]
extra_css: [assets/site.css]
# Only what other readers of Markdown understand too.
markdown_extensions:
  - tables
  - toc: {permalink: true, toc_depth: 3, slugify: !!python/object/apply:pymdownx.slugs.slugify {kwds: {case: lower}}}
  - pymdownx.highlight
  - pymdownx.superfences
plugins:
  - search
  - offline
  - mkdocstrings:
      handlers:
        python:
          paths: [python]
          options:
            allow_inspection: false
            extensions: [python_reference.py]
            filters: ["!^_[^_]", "!^__(all|slots|path|getattr|dir)__$"]
            members_order: source
            merge_init_into_class: true
            overloads_only: true
            separate_signature: true
            show_labels: false
            show_if_no_docstring: true
            show_object_full_path: true
            show_root_heading: true
            show_signature_annotations: true
            show_source: false
