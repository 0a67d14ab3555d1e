-- The tables of schema.prisma. An application would create them with `prisma migrate`.
CREATE SCHEMA IF NOT EXISTS capture;
CREATE TABLE IF NOT EXISTS capture.demanda (id uuid PRIMARY KEY, texto text NOT NULL, cidadao_id text NOT NULL);
CREATE SCHEMA IF NOT EXISTS normalisation;
CREATE TABLE IF NOT EXISTS normalisation.demanda (id uuid PRIMARY KEY, titulo text NOT NULL);
CREATE SCHEMA IF NOT EXISTS prioritisation;
CREATE TABLE IF NOT EXISTS prioritisation.demanda (id uuid PRIMARY KEY, titulo text NOT NULL, nivel integer NOT NULL);
CREATE SCHEMA IF NOT EXISTS orders;
CREATE TABLE IF NOT EXISTS orders.purchase_order (id uuid PRIMARY KEY, item text NOT NULL, quantity integer NOT NULL);
CREATE TABLE IF NOT EXISTS orders.reservation (item text PRIMARY KEY, quantity integer NOT NULL);
