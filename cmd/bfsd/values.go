package main

import (
	"fmt"
	"log/slog"
	"reflect"
	"strconv"
	"strings"

	"github.com/alecthomas/kong"

	"bfsd/fsstate/fsop"
	"bfsd/internal/base/parse"
	"bfsd/internal/base/terminal"
)

// valueParsers replace kong's, which know no days, read 010 as 8, and alter names that are not UTF-8.
func valueParsers() []kong.Option {
	return []kong.Option{
		parserOf(parse.Duration),
		parserOf(logLevel),
		parserOf(func(text string) (string, error) { return text, nil }),
		parserOf(count[int](strconv.IntSize - 1)),
		parserOf(count[uint32](32)),
		parserOf(count[uint64](64)),
		kong.NamedMapper("path", mapperOf(localPath)),
	}
}

// parserOf has all flags of type T read by one function, also those that are pointers or lists.
func parserOf[T any](read func(string) (T, error)) kong.Option {
	return kong.TypeMapper(reflect.TypeFor[T](), mapperOf(read))
}

func mapperOf[T any](read func(string) (T, error)) kong.MapperFunc {
	return func(c *kong.DecodeContext, target reflect.Value) error {
		token, err := c.Scan.PopValue("a")
		if err != nil {
			return err
		}
		text := token.String()
		if v := c.Value; v.Flag != nil && v.IsSlice() && v.Tag.Sep == ',' { // people type a space after a comma
			text = strings.TrimSpace(text)
		}
		value, err := read(text)
		target.Set(reflect.ValueOf(value))
		return err
	}
}

// localPath makes a path absolute, as kong does.
func localPath(text string) (string, error) {
	if text == "-" {
		return text, nil
	}
	return kong.ExpandPath(text), nil
}

// logLevel reads what slog does, and the word with which doctor and syslog name WARN.
func logLevel(text string) (level slog.Level, err error) {
	if strings.EqualFold(text, "warning") {
		return slog.LevelWarn, nil
	}
	if level.UnmarshalText([]byte(text)) != nil {
		return 0, fmt.Errorf("%s is not a level: write DEBUG, INFO, WARN or ERROR", terminal.Quote(fsop.Clipped(text)))
	}
	return level, nil
}

func count[T int | uint32 | uint64](bits int) func(string) (T, error) {
	return func(text string) (T, error) {
		n, err := parse.Count(text, bits)
		return T(n), err
	}
}
