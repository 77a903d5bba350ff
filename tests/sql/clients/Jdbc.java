import module java.base;
import module java.sql;

/** A program on JDBC, which prints what it reads. The argument is the URL. */
public class Jdbc {
  /** These columns of the metadata are statistics, which kv-sql does not have. */
  private static final Set<String> STATISTICS = Set.of("CARDINALITY", "PAGES");

  public static void main(String[] arguments) throws SQLException {
    try (Connection connection = DriverManager.getConnection(arguments[0])) {
      create(connection);
      write(connection);
      read(connection);
      describe(connection.getMetaData());
      outliveMigration(connection);
    }
  }

  private static void create(Connection connection) throws SQLException {
    try (Statement statement = connection.createStatement()) {
      statement.execute("""
          CREATE TYPE genre AS ENUM ('novel', 'poem');
          CREATE TABLE authors (id serial PRIMARY KEY, name varchar(30) NOT NULL UNIQUE, born date, key uuid);
          CREATE TABLE books (
            author int REFERENCES authors ON DELETE CASCADE, number int2, price numeric(6, 2) DEFAULT 9.5,
            genre genre DEFAULT 'novel', sold timestamptz, cover bytea, pages int8[], PRIMARY KEY (author, number));
          CREATE INDEX by_price ON books (price DESC, sold);
          CREATE VIEW names AS SELECT name FROM authors;
          COMMENT ON TABLE books IS 'what is for sale';
          COMMENT ON COLUMN books.price IS 'in euros'""");
    }
  }

  private static void write(Connection connection) throws SQLException {
    connection.setAutoCommit(false);
    connection.setTransactionIsolation(Connection.TRANSACTION_SERIALIZABLE);
    String author = "INSERT INTO authors (name, born, key) VALUES (?, ?, ?)";
    try (PreparedStatement insert = connection.prepareStatement(author, Statement.RETURN_GENERATED_KEYS)) {
      // After five runs, the driver prepares a statement on the server and changes to the binary format.
      for (int n = 1; n <= 8; n++) {
        insert.setString(1, "author " + n);
        insert.setObject(2, LocalDate.of(1900 + n, n, n));
        insert.setObject(3, new UUID(n, n));
        insert.executeUpdate();
        print(insert.getGeneratedKeys());
      }
      Savepoint savepoint = connection.setSavepoint();
      try {
        insert.executeUpdate();
      } catch (SQLException duplicate) {
        System.out.println(duplicate.getSQLState());
        connection.rollback(savepoint);
      }
    }
    String book = "INSERT INTO books (author, number, price, sold, cover, pages) VALUES (?, ?, ?, ?, ?, ?)";
    try (PreparedStatement insert = connection.prepareStatement(book)) {
      for (int n = 0; n < 20; n++) {
        insert.setInt(1, 1 + n % 3);
        insert.setShort(2, (short) n);
        insert.setBigDecimal(3, BigDecimal.valueOf(n * 1234, 3));
        insert.setObject(4, OffsetDateTime.parse("2026-01-02T03:04:05.678+02:00").plusDays(n));
        insert.setBytes(5, new byte[] {0, (byte) n});
        insert.setArray(6, connection.createArrayOf("int8", new Long[] {(long) n, null}));
        insert.addBatch();
      }
      System.out.println(insert.executeBatch().length);
    }
    connection.commit();
  }

  private static void read(Connection connection) throws SQLException {
    String sql = "SELECT a.id, a.name, b.* FROM authors a JOIN books b ON author = id WHERE price > ? ORDER BY number";
    try (PreparedStatement query = connection.prepareStatement(sql)) {
      System.out.println(query.getParameterMetaData().getParameterTypeName(1));
      ResultSetMetaData columns = query.getMetaData();
      for (int n = 1; n <= columns.getColumnCount(); n++) {
        System.out.printf("%s.%s %s(%d, %d) %d %b%n", columns.getTableName(n), columns.getColumnName(n),
            columns.getColumnTypeName(n), columns.getPrecision(n), columns.getScale(n), columns.isNullable(n),
            columns.isAutoIncrement(n));
      }
      query.setFetchSize(3);
      query.setDouble(1, 12.5);
      print(query.executeQuery());
    }
    connection.commit();
    connection.setAutoCommit(true);
    System.out.printf("%s %s %d %b%n", connection.getCatalog(), connection.getSchema(),
        connection.getTransactionIsolation(), connection.isValid(5));
  }

  private static void describe(DatabaseMetaData metadata) throws SQLException {
    System.out.printf("%s %d %s %d %d%n%s%n", metadata.getDatabaseProductName(), metadata.getDatabaseMajorVersion(),
        metadata.getUserName(), metadata.getMaxTableNameLength(), metadata.getMaxColumnsInIndex(),
        metadata.getSQLKeywords());
    print(metadata.getSchemas());
    print(metadata.getTables(null, "public", "%", null));
    print(metadata.getColumns(null, "public", "%", "%"));
    print(metadata.getPrimaryKeys(null, "public", "books"));
    print(metadata.getImportedKeys(null, "public", "books"));
    print(metadata.getExportedKeys(null, "public", "authors"));
    print(metadata.getIndexInfo(null, "public", "books", false, true));
    print(metadata.getBestRowIdentifier(null, "public", "books", DatabaseMetaData.bestRowSession, true));
    print(metadata.getTablePrivileges(null, "public", "books"));
    print(metadata.getFunctions(null, "public", "%"));
    print(metadata.getProcedures(null, "public", "%"));
    print(metadata.getUDTs(null, "public", "%", null));
    // PostgreSQL has more of these.
    System.out.println(metadata.getCatalogs().next() && metadata.getTypeInfo().next());
  }

  private static void outliveMigration(Connection connection) throws SQLException {
    try (PreparedStatement query = connection.prepareStatement("SELECT * FROM authors WHERE id = 1");
        Statement statement = connection.createStatement()) {
      for (int n = 1; n <= 6; n++) {
        query.executeQuery().close();
      }
      statement.execute("ALTER TABLE authors ADD prizes int DEFAULT 2");
      print(query.executeQuery());
    }
  }

  private static void print(ResultSet rows) throws SQLException {
    try (rows) {
      ResultSetMetaData columns = rows.getMetaData();
      while (rows.next()) {
        for (int n = 1; n <= columns.getColumnCount(); n++) {
          if (!STATISTICS.contains(columns.getColumnLabel(n).toUpperCase())) {
            System.out.print(rows.getString(n) + "|");
          }
        }
        System.out.println();
      }
    }
  }
}
