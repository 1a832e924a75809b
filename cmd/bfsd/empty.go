package main

import (
	"fmt"
	"slices"

	"github.com/alecthomas/kong"
)

const isEmpty = "%s is empty; is a shell variable not set?"

// refuseEmpty fails if a command line gives an empty value to a flag or argument with the tag
// nonempty. Commands cannot tell that from an absent flag, so an unset shell variable would select
// the default. The tag is for strings and lists whose default does harm if it was not meant.
func refuseEmpty(c *kong.Context) error {
	for _, p := range c.Path {
		given := p.Positional
		if p.Flag != nil {
			given = p.Flag.Value
		}
		if given == nil || !given.Tag.Has("nonempty") {
			continue
		}
		list, _ := c.Value(p).Interface().([]string)
		if c.Value(p).Len() == 0 || (given.Tag.Get("sep") == "none" && slices.Contains(list, "")) {
			return fmt.Errorf(isEmpty, given.ShortSummary())
		}
	}
	return nil
}
