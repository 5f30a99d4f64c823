package raftbank;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;

import java.io.File;
import java.lang.reflect.Field;
import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.SortedSet;
import java.util.TreeSet;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/**
 * Every public type, method and constant of the newest release keeps its signature, except for the listed breaks. To
 * record a release:
 *
 * <pre>mvn test -Dtest=ReleasedTest -Drecord=src/test/released/VERSION.txt</pre>
 */
class ReleasedTest {
  private static final Path CLASSES = Path.of("target", "classes");
  private static final Path BREAKS = Path.of("..", "..", "tests", "releases", "breaks.txt");

  /** Without the records' constructors, which package-info.java excepts. */
  private static void describe(Class<?> type, SortedSet<String> lines) throws ReflectiveOperationException {
    lines.add(type.getName() + " extends " + type.getSuperclass());
    Stream.of(type.getInterfaces()).forEach(each -> lines.add(type.getName() + " implements " + each.getName()));
    for (Method method : type.getDeclaredMethods()) {
      if (Modifier.isPublic(method.getModifiers()) && !method.getName().matches("equals|hashCode|toString")) {
        lines.add(method.toGenericString().replaceAll("\\b(public |java\\.\\w+\\.)", ""));
      }
    }
    for (Field field : type.getFields()) {
      Object value = field.getType() == String.class ? field.get(null) : field.getType().getName();
      lines.add(type.getName() + "." + field.getName() + ": " + value);
    }
  }

  @Test
  void interfaceHasOnlyGrown() throws Exception {
    SortedSet<String> today = new TreeSet<>();
    try (Stream<Path> files = Files.walk(CLASSES)) {
      for (Path file : files.filter(each -> each.toString().endsWith(".class")).toList()) {
        String name = CLASSES.relativize(file).toString().replace(File.separatorChar, '.').replace(".class", "");
        Class<?> type = Class.forName(name);
        if (Modifier.isPublic(type.getModifiers())) {
          describe(type, today);
        }
      }
    }
    if (System.getProperty("record") != null) {
      Files.write(Path.of(System.getProperty("record")), today);
    }
    SortedSet<String> broken = new TreeSet<>();
    try (Stream<Path> files = Files.list(Path.of("src", "test", "released"))) {
      List<Path> releases = files.toList();
      assertFalse(releases.isEmpty());
      for (Path release : releases) {
        for (String line : Files.readAllLines(release)) {
          if (!today.contains(line)) {
            broken.add("java: " + line);
          }
        }
      }
    }
    List<String> intended = Files.readAllLines(BREAKS).stream().filter(line -> line.startsWith("java: ")).toList();
    assertEquals(new TreeSet<>(intended), broken, BREAKS + " must list exactly what was removed or changed");
  }
}
