// SPDX-License-Identifier: Apache-2.0

// Collects the figures and writes them as a Markdown table or as JSON.

package main

import (
	"encoding/json"
	"fmt"
	"math"
	"os"
	"slices"
	"strconv"
	"strings"
)

// column holds the figures of one program on one disk.
type column struct {
	Disk    string             `json:"name"`
	Program string             `json:"system"`
	Figures map[string]float64 `json:"figures"` // The cells that are numbers, not rounded.
	rows    []string
	cells   map[string]string
}

func newColumn(program, disk string) *column {
	return &column{Disk: disk, Program: program,
		Figures: map[string]float64{}, cells: map[string]string{}}
}

func (c *column) heading() string { return c.Program + ", " + c.Disk }

// rounded formats three significant digits without an exponent.
func rounded(value float64) string {
	decimals := 0.0
	if value > 0 {
		decimals = min(max(2-math.Floor(math.Log10(value)), 0), 4)
	}
	return strconv.FormatFloat(value, 'f', int(decimals), 64)
}

func (c *column) add(row string, value float64) {
	c.Figures[row] = value
	c.addText(row, rounded(value))
}

func (c *column) addText(row, text string) {
	fmt.Fprintf(os.Stderr, "%s: %s: %s\n", c.heading(), row, text)
	c.rows = append(c.rows, row)
	c.cells[row] = text
}

func writeJSON(path string, columns []*column) error {
	text, err := json.Marshal(map[string]any{"runs": columns})
	if err != nil {
		return err
	}
	return os.WriteFile(path, text, 0o644)
}

func printTable(title string, columns []*column) {
	var rows []string
	line := "| " + title
	for _, c := range columns {
		line += " | " + c.heading()
		for _, row := range c.rows {
			if !slices.Contains(rows, row) {
				rows = append(rows, row)
			}
		}
	}
	fmt.Printf("%s |\n|---%s|\n", line, strings.Repeat("|--:", len(columns)))
	for _, row := range rows {
		line := "| " + row
		for _, c := range columns {
			line += " | " + c.cells[row]
		}
		fmt.Println(line + " |")
	}
}
