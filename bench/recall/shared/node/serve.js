// Adds a health page and an error page, and finishes open requests on SIGTERM.
module.exports = function serve(app) {
  app.get('/health', (req, res) => res.send('ok'));
  app.use((error, req, res, next) => {
    console.error(error);
    res.status(503).json({ error: error.message });
  });
  const server = app.listen(process.env.WEB, '127.0.0.1', () => console.log('listening'));
  const open = new Set();
  server.prependListener('request', (req, res) => open.add(res.on('close', () => open.delete(res))));
  process.on('SIGTERM', () => {
    for (const res of open) if (!res.headersSent) res.setHeader('Connection', 'close');
    server.prependListener('request', (req, res) => res.setHeader('Connection', 'close'));
    server.close(() => process.exit(0));
  });
};
